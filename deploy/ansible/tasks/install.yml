- name: Find a running server
  ansible.builtin.set_fact:
    balsa_seed: "{{ servers | selectattr('balsa_is_running') | map(attribute='inventory_hostname') | first | default('') }}"
    balsa_may_create: "{{ inventory_hostname == groups['server'][0] and not servers | selectattr('balsa_is_installed') | list }}"
  vars:
    servers: "{{ groups['server'] | reject('eq', inventory_hostname) | map('extract', hostvars) | selectattr('balsa_state', 'defined') | list }}"

- name: Refuse to create a second cluster
  ansible.builtin.assert:
    that: balsa_seed != '' or (balsa_may_create and groups['server'] | difference(ansible_play_hosts_all) | length == 0)
    fail_msg: >-
      No server of this run is running, so {{ inventory_hostname }} has none to join.
      Start the servers with systemctl start balsad, and include them if you use --limit.
    quiet: true

- name: Make a directory for the archive
  ansible.builtin.tempfile: { state: directory, path: /var/tmp, prefix: balsa. }
  register: balsa_work

- name: Install
  vars:
    role: "{{ 'server' if 'server' in group_names else 'agent' }}"
    # Another machine must be able to reach this address.
    seed_address: "{{ hostvars[balsa_seed].balsa_join_address | default(hostvars[balsa_seed].ansible_host | default(balsa_seed)) }}"
    join_args: "{{ ('--join ' ~ seed_address | quote ~ (' --role server,agent' if role == 'server' else '')) if balsa_seed else '' }}"
  block:
    - name: Copy the archive and the installer
      ansible.builtin.copy: { src: "{{ item }}", dest: "{{ balsa_work.path }}/", mode: "0600" }
      loop: ["{{ balsa_archive }}", "{{ balsa_archive | dirname }}/install.sh"]

    - name: Create a join token
      ansible.builtin.command: /opt/balsa/current/bin/balsactl token create --role {{ role }} --ttl 15m --description Ansible
      delegate_to: "{{ balsa_seed or inventory_hostname }}"
      register: balsa_token
      when: balsa_seed != ''
      changed_when: true
      no_log: true

    # The token goes through standard input, because a command line is public on the node.
    - name: Run the installer, which ends when the node is Ready
      ansible.builtin.shell:
        cmd: >-
          read -r BALSA_TOKEN; [ -z "$BALSA_TOKEN" ] || export BALSA_TOKEN;
          timeout 900 sh install.sh {{ balsa_archive | basename | quote }} --sha256 {{ balsa_sum }} {{ join_args }} {{ balsa_args }}
        stdin: "{{ balsa_token.stdout | default('') }}"
        chdir: "{{ balsa_work.path }}"
      register: balsa_installation
      changed_when: true

    - name: Show the installer's warnings, such as ports that a firewall closes
      ansible.builtin.debug: { msg: "{{ warnings }}" }
      when: warnings | length > 0
      vars:
        warnings: "{{ balsa_installation.stderr_lines | select('search', 'warning') | list }}"

    - name: Read the node's state again
      ansible.builtin.import_tasks: read-state.yml
  always:
    - name: Remove the archive
      ansible.builtin.file: { path: "{{ balsa_work.path }}", state: absent }
