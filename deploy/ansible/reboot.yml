# Drains and reboots the nodes, one at a time. See docs/guide/ansible.md.
- name: Read the state of every node
  hosts: server:agent
  become: true
  gather_facts: false
  any_errors_fatal: true
  tasks:
    - name: Read the node's state
      ansible.builtin.import_tasks: tasks/read-state.yml

- name: Reboot the servers, and then the agents
  hosts: server:agent
  become: true
  gather_facts: false
  serial: 1
  any_errors_fatal: true
  vars:
    balsactl: /opt/balsa/current/bin/balsactl
    server: "{{ inventory_hostname if 'server' in group_names else groups['server'][0] }}"
    nodes: "{{ (balsa_nodes.stdout | from_json)['items'] }}"
    # None for a server that runs no pods.
    own_nodes: "{{ nodes | selectattr('status.nodeInfo.bootID', 'eq', balsa_state.boot_id) | list }}"
    node: "{{ own_nodes[0].metadata.name }}"
    # A node that was cordoned before stays so, and a single node's pods have nowhere to go.
    is_drained: "{{ nodes | length > 1 and own_nodes | length == 1 and not own_nodes[0].spec.unschedulable | default(false) }}"
  tasks:
    - name: List the nodes
      ansible.builtin.command: "{{ balsactl }} get nodes -o json"
      delegate_to: "{{ server }}"
      register: balsa_nodes
      changed_when: false
      check_mode: false

    - name: Refuse to take a second node down
      ansible.builtin.assert:
        that:
          - nodes | map(attribute='status.conditions') | flatten | selectattr('type', 'eq', 'Ready') | rejectattr('status', 'eq', 'True') | list | length == 0
          - groups['server'] | map('extract', hostvars) | selectattr('balsa_state', 'defined') | rejectattr('balsa_is_running') | list | length == 0
        fail_msg: A node or a server is down. See balsactl status, and mend or remove it first.
        quiet: true

    - name: Refuse to delete a pod that no controller would create again
      ansible.builtin.command: >-
        /opt/balsa/current/fallback/kubectl --kubeconfig {{ balsa_data_dir | default('/var/lib/balsa') }}/admin.kubeconfig
        drain {{ node }} --dry-run=client --ignore-daemonsets --delete-emptydir-data
      delegate_to: "{{ server }}"
      when: is_drained | bool
      changed_when: false

    - name: Drain the node
      ansible.builtin.command: "{{ balsactl }} node drain {{ node }} --timeout 5m"
      delegate_to: "{{ server }}"
      when: is_drained | bool
      changed_when: true

    - name: Reboot, and wait until the node is Ready
      ansible.builtin.reboot:
        test_command: systemctl is-active --quiet balsad

    - name: Uncordon the node
      ansible.builtin.command: "{{ balsactl }} node uncordon {{ node }}"
      delegate_to: "{{ server }}"
      when: is_drained | bool
      changed_when: true
