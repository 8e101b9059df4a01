# Upgrades, installs and joins the nodes, one at a time. See docs/guide/ansible.md.
- name: Read the state of every node
  hosts: server:agent
  become: true
  gather_facts: false
  # A server that cannot be reached may be the one that has the cluster.
  any_errors_fatal: true
  tasks:
    - name: Refuse the settings of k3s-ansible that would be ignored
      ansible.builtin.assert:
        that: lookup('ansible.builtin.vars', item, default='') | length == 0
        fail_msg: "{{ item }} is for k3s. Remove it, and give Balsa's options in balsa_server_args or balsa_agent_args."
        quiet: true
      loop:
        - extra_server_args
        - extra_agent_args
        - extra_install_envs
        - extra_service_envs
        - extra_manifests
        - server_config_yaml
        - agent_config_yaml
        - registries_config_yaml
        - airgap_dir
        - k3s_server_location

    - name: Read the node's state
      ansible.builtin.import_tasks: tasks/read-state.yml

    - name: Refuse a node that still runs k3s
      ansible.builtin.assert:
        that: "'active' not in balsa_state.k3s.split()"
        fail_msg: k3s runs here. To take its workloads along, follow docs/guide/k3s.md; otherwise stop it first.
        quiet: true

    - name: Find the archive for the node
      ansible.builtin.assert:
        that: balsa_archives | default([]) | select('search', balsa_architecture ~ '[^/]*$') | list | length == 1
        fail_msg: "balsa_archives must list one archive with {{ balsa_architecture }} in its name."
        quiet: true

    - name: Note the release and the options that the node should have
      ansible.builtin.set_fact:
        balsa_archive: "{{ archive }}"
        balsa_sum: "{{ lookup('ansible.builtin.file', archive ~ '.sha256').split()[0] }}"
        balsa_args: "{{ (balsa_server_args if 'server' in group_names else balsa_agent_args) | default('') | trim }}"
      vars:
        archive: "{{ balsa_archives | select('search', balsa_architecture ~ '[^/]*$') | first }}"

    - name: Note whether the node needs an upgrade
      ansible.builtin.set_fact:
        balsa_is_outdated: "{{ balsa_is_running and balsa_state.sum != balsa_sum }}"

# Before any node joins, because an agent must not be newer than the servers.
- name: Upgrade the cluster
  hosts: server
  become: true
  gather_facts: false
  any_errors_fatal: true
  vars:
    nodes: "{{ (groups['server'] + groups['agent'] | default([])) | map('extract', hostvars) | selectattr('balsa_sum', 'defined') }}"
  tasks:
    - name: Upgrade from the first running server
      ansible.builtin.include_tasks: tasks/upgrade.yml
      when:
        - nodes | selectattr('balsa_is_outdated') | list | length > 0
        - balsa_is_running
        - inventory_hostname == (nodes | selectattr('balsa_is_running') | first).inventory_hostname

- name: Install the servers, and then the agents
  hosts: server:agent
  become: true
  gather_facts: false
  serial: 1
  any_errors_fatal: true
  tasks:
    - name: Install and start the node
      ansible.builtin.include_tasks: tasks/install.yml
      when: not balsa_is_running

    - name: Change the node's options
      ansible.builtin.command: /opt/balsa/current/bin/balsactl install {{ balsa_args }}
      when: balsa_is_running and balsa_state.args != balsa_args | hash('sha256')
      changed_when: true

    - name: Record the options for the next run
      ansible.builtin.copy:
        dest: /etc/default/balsad.ansible
        content: "{{ balsa_args | hash('sha256') }}"
        mode: "0600"
