# Upgrades, installs and joins the nodes, one at a time. See docs/guide/ansible.md.
#
# Commands read from /dev/null. Otherwise they inherit the terminal of ssh, where a question waits for ever. The
# parameter "stdin" does not do instead: an empty one is ignored, and any other can fail a command that does not read it.
- name: Read the state of every node
  hosts: server:agent
  become: true
  gather_facts: false
  # A server that cannot be reached may be the one that has the cluster.
  any_errors_fatal: true
  vars:
    own_archives: "{{ balsa_settings.archives | select('search', balsa_state.architecture ~ '[^/]*$') | list }}"
  tasks:
    - name: Read the inventory's settings
      ansible.builtin.import_tasks: tasks/read-settings.yml

    - name: Read the node's state
      ansible.builtin.import_tasks: tasks/read-state.yml

    - name: Refuse a node that still runs k3s
      ansible.builtin.assert:
        that: not balsa_state.runs_k3s
        fail_msg: k3s runs here. To take its workloads along, follow docs/guide/k3s.md; otherwise stop it first.
        quiet: true

    - name: Find the archive for the node
      ansible.builtin.assert:
        that: balsa_state.architecture != '' and own_archives | length == 1
        fail_msg: >-
          {{ 'balsa_archives must list one archive with ' ~ balsa_state.architecture ~ ' in its name.'
          if balsa_state.architecture else 'There are archives for amd64 and arm64 only, and this node is neither.' }}
        quiet: true

    - name: Note the release that the node should have
      ansible.builtin.set_fact:
        balsa_archive: "{{ own_archives[0] }}"
        balsa_sum: "{{ lookup('ansible.builtin.file', own_archives[0] ~ '.sha256').split()[0] | lower }}"

    - name: Note whether the node needs an upgrade
      ansible.builtin.set_fact:
        balsa_is_outdated: "{{ balsa_state.is_running and balsa_state.sum != balsa_sum }}"

# Before any node joins, because an agent must not be newer than the servers.
- name: Upgrade the cluster
  hosts: server:agent
  become: true
  gather_facts: false
  any_errors_fatal: true
  vars:
    states: "{{ ansible_play_hosts_all | map('extract', hostvars, 'balsa_state') | list }}"
    running_servers: "{{ states | selectattr('is_server') | selectattr('is_running') | map(attribute='host') | list }}"
  tasks:
    - name: Upgrade from the first running server
      ansible.builtin.include_tasks: tasks/upgrade.yml
      when:
        - inventory_hostname in running_servers[:1]
        - ansible_play_hosts_all | map('extract', hostvars, 'balsa_is_outdated') | select | list | length > 0

- name: Install the servers, and then the agents
  hosts: server:agent
  become: true
  gather_facts: false
  serial: 1
  any_errors_fatal: true
  tasks:
    - name: Change the options of a running node
      ansible.builtin.include_tasks: tasks/run-installer.yml
      when: balsa_state.is_running and balsa_state.options_hash != balsa_settings.options | hash('sha256')
      vars:
        balsa_installer: /opt/balsa/current/bin/balsactl install

    - name: Install and start the node
      ansible.builtin.include_tasks: tasks/install.yml
      when: not balsa_state.is_running

    - name: Record the options for the next run
      ansible.builtin.copy:
        dest: /etc/default/balsad.ansible
        content: "{{ balsa_settings.options | hash('sha256') }}"
        mode: "0600"
