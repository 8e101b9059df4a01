# Only the first server may start without a server to join. Unless it has a cluster already, it then creates one, so
# every server must have been looked at, and no other node may belong to an earlier cluster.
- name: Find a running server
  ansible.builtin.set_fact:
    balsa_seed: "{{ servers | selectattr('is_running') | map(attribute='host') | first | default('') | string }}"
    balsa_may_start_alone: >-
      {{ inventory_hostname == groups['server'] | default([]) | first | default('')
      and groups['server'] | difference(ansible_play_hosts_all) | length == 0
      and (servers if balsa_state.has_cluster else others) | selectattr('is_installed') | list | length == 0 }}
  vars:
    others: "{{ ansible_play_hosts_all | reject('eq', inventory_hostname) | map('extract', hostvars, 'balsa_state') | list }}"
    servers: "{{ others | selectattr('is_server') | list }}"

- name: Refuse to create a second cluster
  ansible.builtin.assert:
    that: balsa_seed != '' or balsa_may_start_alone
    fail_msg: >-
      No server of this run is running, so {{ inventory_hostname }} has none to join, and other nodes may belong to a cluster.
      Start the servers with systemctl start balsad, and include them if you use --limit.
      If the servers' data is lost, restore a snapshot as in docs/guide/backup.md.
    quiet: true

- name: Make a directory for the archive
  ansible.builtin.tempfile: { state: directory, path: /var/tmp, prefix: balsa. }
  register: balsa_work

- name: Install
  vars:
    join_role: "{{ 'server' if 'server' in group_names else 'agent' }}"
    join_address: "{{ hostvars[balsa_seed or inventory_hostname].balsa_settings.join_address | string }}"
    join_args: "{{ ('--join ' ~ join_address | quote ~ (' --role server,agent' if join_role == 'server' else '')) if balsa_seed else '' }}"
  block:
    - name: Copy the archive and the installer
      ansible.builtin.copy: { src: "{{ item }}", dest: "{{ balsa_work.path }}/", mode: "0600" }
      loop: ["{{ balsa_archive }}", "{{ [balsa_archive | dirname, 'install.sh'] | path_join }}"]

    # A node that has only stopped needs no token, and the server that created the cluster would not start with one.
    - name: Create a join token
      ansible.builtin.shell: /opt/balsa/current/bin/balsactl token create --role {{ join_role }} --ttl 15m --description Ansible </dev/null
      delegate_to: "{{ balsa_seed or inventory_hostname }}"
      register: balsa_token
      when: balsa_seed != '' and not balsa_state.has_cluster
      changed_when: true
      ignore_errors: true
      no_log: true

    # The command's hints contain the token, so they are left out.
    - name: Stop if the server has given no token
      ansible.builtin.fail:
        msg: >-
          {{ ['balsactl token create failed on ' ~ balsa_seed, balsa_token.msg]
          + balsa_token.stderr_lines | default([]) | reject('search', '--token') | list }}
      when: balsa_token is failed

    - name: Install the archive
      ansible.builtin.import_tasks: run-installer.yml
      vars:
        balsa_installer: >-
          sh {{ balsa_work.path | quote }}/install.sh {{ balsa_work.path | quote }}/{{ balsa_archive | basename | quote }}
          --sha256 {{ balsa_sum | quote }} {{ join_args }}

    - name: Read the node's state again
      ansible.builtin.import_tasks: read-state.yml
  always:
    - name: Remove the archive
      ansible.builtin.file: { path: "{{ balsa_work.path }}", state: absent }

    # A token admits any number of nodes, and after a failed installation it is still in the node's options.
    # Its ID, the part before the dot, is no secret.
    - name: Revoke the join token
      ansible.builtin.shell: /opt/balsa/current/bin/balsactl token delete {{ token_id | quote }} </dev/null
      delegate_to: "{{ balsa_seed or inventory_hostname }}"
      when: token_id != ''
      changed_when: true
      vars:
        token_id: "{{ balsa_token.stdout | default('') | regex_findall('^([a-z0-9]+)[.]') | join }}"
