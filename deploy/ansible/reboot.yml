# Drains and reboots the nodes, one at a time. See docs/guide/ansible.md.
# Commands read from /dev/null, for the reason that site.yml gives.
- name: Reboot the servers, and then the agents
  hosts: server:agent
  become: true
  gather_facts: false
  serial: 1
  any_errors_fatal: true
  vars:
    balsactl: /opt/balsa/current/bin/balsactl
    server: "{{ inventory_hostname if 'server' in group_names else groups['server'][0] }}"
    # The server's variable, because the facts in a node's answer can override the node's own.
    kubeconfig: "{{ hostvars[server].balsa_data_dir | default('/var/lib/balsa', true) }}/admin.kubeconfig"
    nodes: "{{ (balsa_nodes.stdout | from_json)['items'] }}"
    ready_conditions: >-
      {{ nodes | selectattr('status.conditions', 'defined') | map(attribute='status.conditions') | flatten
      | selectattr('type', 'eq', 'Ready') | selectattr('status', 'eq', 'True') | list }}
    # None for a server that runs no pods.
    own_nodes: "{{ nodes | selectattr('status.nodeInfo.bootID', 'eq', balsa_boot_id.stdout) | list }}"
    node: "{{ own_nodes[0].metadata.name if own_nodes else own_member }}"
    # Ansible 2.11 evaluates these also for a host that has a Node, and so has not read the status.
    own_status: "{{ balsa_status.stdout | default('null') | from_json }}"
    own_member: >-
      {{ own_status.members | selectattr('id', 'eq', own_status.store.memberId) | map(attribute='name') | join
      if own_status else '' }}
    dry_run: "{{ balsactl }} node drain {{ node | quote }} --dry-run -o json </dev/null"
    has_answer: "{{ 'obstacles' in balsa_dry_run.stdout | from_json }}"
    obstacles: "{{ (balsa_dry_run.stdout | from_json).obstacles | default([]) }}"
    is_forced: "{{ hostvars[server].balsa_force | default(false) | bool }}"
    emptydir_flag: "{{ '--delete-emptydir-data' if hostvars[server].balsa_delete_emptydir_data | default(false) | bool else '' }}"
    # A single node's pods have nowhere to go. A cordoned node is drained too: a drain that failed leaves it cordoned.
    is_drained: "{{ nodes | length > 1 and own_nodes | length == 1 }}"
  tasks:
    - name: Read the boot ID, which the host's Node has too
      ansible.builtin.command: cat /proc/sys/kernel/random/boot_id
      register: balsa_boot_id
      changed_when: false
      check_mode: false

    # A server that runs no pods has no Node that could show this.
    - name: Ask each server whether balsad runs
      ansible.builtin.shell: systemctl is-active balsad </dev/null
      delegate_to: "{{ item }}"
      loop: "{{ groups['server'] }}"
      register: balsa_servers
      changed_when: false
      failed_when: false
      check_mode: false

    - name: Refuse to go on while a server is down
      ansible.builtin.assert:
        that: stopped | length == 0
        fail_msg: "balsad does not run on {{ stopped | join(', ') }}. See balsactl status, and mend or remove the server first."
        quiet: true
      vars:
        stopped: >-
          {{ groups['server'] | difference(balsa_servers.results | selectattr('rc', 'defined') | selectattr('rc', 'eq', 0)
          | map(attribute='item') | list) }}

    - name: List the nodes
      ansible.builtin.shell: "{{ balsactl }} get nodes -o json </dev/null"
      delegate_to: "{{ server }}"
      register: balsa_nodes
      changed_when: false
      check_mode: false

    - name: Refuse to take a second node down
      ansible.builtin.assert:
        that: ready_conditions | length == nodes | length
        fail_msg: A node is not Ready. See balsactl status, and mend or remove it first.
        quiet: true

    - name: Refuse to reboot a host whose Node is not known
      ansible.builtin.assert:
        that: own_nodes | length == 1 or (own_nodes | length == 0 and 'server' in group_names)
        fail_msg: >-
          {{ own_nodes | length }} Nodes have the boot ID of {{ inventory_hostname }}, so it cannot be drained.
          Check that the host has joined this cluster, or leave it out with --limit.
        quiet: true

    - name: Refuse to delete a pod without a controller, or emptyDir data without -e balsa_delete_emptydir_data=true
      ansible.builtin.shell: >-
        /opt/balsa/current/fallback/kubectl --kubeconfig {{ kubeconfig | quote }}
        drain {{ node | quote }} --dry-run=client --ignore-daemonsets {{ emptydir_flag }} </dev/null
      delegate_to: "{{ server }}"
      when: is_drained | bool
      changed_when: false

    # It exits with 1 for any problem of the cluster.
    - name: Read the name of a server that has no Node
      ansible.builtin.shell: "{{ balsactl }} status --no-causes -o json </dev/null"
      register: balsa_status
      when: own_nodes | length == 0
      changed_when: false
      failed_when: balsa_status.rc > 1 or balsa_status.stdout == ''
      check_mode: false

    - name: Ask whether the node may go now
      ansible.builtin.shell: "{{ dry_run }}"
      delegate_to: "{{ server }}"
      register: balsa_dry_run
      changed_when: false
      check_mode: false

    - name: Show what needs the node. To insist in spite of the quorum and of volumes, add -e balsa_force=true
      ansible.builtin.debug:
        msg: "{{ obstacles | map(attribute='message') | list if has_answer | bool else unanswered }}"
      when: obstacles | length > 0 or not has_answer | bool
      vars:
        unanswered: Not checked whether the node may go now. The server has not answered.

    - name: Drain the node
      ansible.builtin.shell: >-
        {{ balsactl }} node drain {{ node | quote }} --timeout 5m {{ '--force' if is_forced | bool else '' }}
        {{ emptydir_flag }} </dev/null
      delegate_to: "{{ server }}"
      when: is_drained | bool
      changed_when: true

    - name: Wait until the quorum can do without a server that is not drained
      ansible.builtin.shell: "{{ dry_run }}"
      delegate_to: "{{ server }}"
      register: balsa_latest
      when: not is_drained | bool and not is_forced | bool and 'Quorum' in obstacles | map(attribute='reason') | list
      until: >-
        balsa_latest.rc == 0
        and 'Quorum' not in (balsa_latest.stdout | from_json).obstacles | default(obstacles) | map(attribute='reason') | list
      retries: 30
      delay: 5
      changed_when: false

    - name: Reboot, and wait until the node is Ready
      ansible.builtin.reboot:
        test_command: systemctl is-active --quiet balsad

    - name: Uncordon the node, unless it was cordoned before
      ansible.builtin.shell: "{{ balsactl }} node uncordon {{ node | quote }} </dev/null"
      delegate_to: "{{ server }}"
      when: is_drained | bool and not own_nodes[0].spec.unschedulable | default(false)
      changed_when: true
