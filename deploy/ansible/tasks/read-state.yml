- name: Look at the node
  ansible.builtin.shell: |
    text() { [ ! -e "$1" ] || cat "$1"; }
    cat <<END
    {
      "machine": "$(uname -m)",
      "active": "$(systemctl is-active balsad)",
      "enabled": "$(systemctl is-enabled balsad)",
      "k3s": "$(systemctl is-active k3s k3s-agent | tr '\n' ' ')",
      "boot_id": "$(text /proc/sys/kernel/random/boot_id)",
      "sum": "$(text /opt/balsa/current/SHA256)",
      "args": "$(text /etc/default/balsad.ansible)"
    }
    END
  register: balsa_look
  changed_when: false
  check_mode: false

- name: Note the node's state
  ansible.builtin.set_fact:
    balsa_state: "{{ state }}"
    balsa_architecture: "{{ {'x86_64': 'amd64', 'aarch64': 'arm64'}.get(state.machine, state.machine) }}"
    balsa_is_running: "{{ state.active == 'active' }}"
    balsa_is_installed: "{{ state.enabled == 'enabled' }}"
  vars:
    state: "{{ balsa_look.stdout | from_json }}"
