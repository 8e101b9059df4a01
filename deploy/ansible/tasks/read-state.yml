- name: Look at the node
  ansible.builtin.shell: |
    exec </dev/null
    digits() { [ ! -e "$1" ] || tr -cd 0-9a-f <"$1"; }
    data={{ balsa_data_dir | default('/var/lib/balsa', true) | quote }}
    echo "machine=$(uname -m)"
    echo "balsad=$(systemctl is-active balsad)"
    echo "balsad=$(systemctl is-enabled balsad)"
    echo "k3s=$(systemctl is-active k3s)"
    echo "k3s=$(systemctl is-active k3s-agent)"
    echo "sum=$(digits /opt/balsa/current/SHA256)"
    echo "options=$(digits /etc/default/balsad.ansible)"
    for name in cluster.json store external-etcd.json; do
      [ ! -e "$data/$name" ] || echo "data=cluster"
    done
  register: balsa_look
  changed_when: false
  check_mode: false

# The tasks of other hosts read this state, so it holds no text of the node's choice: only booleans, hexadecimal digits
# and words of this file.
- name: Note the node's state
  ansible.builtin.set_fact:
    balsa_state:
      host: "{{ inventory_hostname | string }}"
      is_server: "{{ 'server' in group_names }}"
      architecture: "{{ 'amd64' if 'machine=x86_64' in lines else 'arm64' if 'machine=aarch64' in lines else '' }}"
      is_running: "{{ 'balsad=active' in lines }}"
      has_cluster: "{{ 'data=cluster' in lines }}"
      # The data counts too, because a service may be disabled, and systemctl may fail.
      is_installed: "{{ lines | intersect(['balsad=active', 'balsad=enabled', 'data=cluster']) | length > 0 }}"
      runs_k3s: "{{ lines | intersect(['k3s=active', 'k3s=activating']) | length > 0 }}"
      sum: "{{ balsa_look.stdout | regex_findall('(?m)^sum=([0-9a-f]+)$') | join }}"
      options_hash: "{{ balsa_look.stdout | regex_findall('(?m)^options=([0-9a-f]+)$') | join }}"
  vars:
    lines: "{{ balsa_look.stdout_lines }}"
