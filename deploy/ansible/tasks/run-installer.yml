# Runs the command in balsa_installer with the node's options, and with the join token if the node has got one.

# The token goes through standard input, because a command line is public on the node, and sudo logs the variables of
# "environment". The input is never empty: Ansible would then leave the terminal of ssh in its place, and "read" would
# wait for ever. No shell reads the options, so characters such as < and & are part of a value.
#
# Without no_log, Ansible writes the token and the options into the node's system log, and into its verbose output.
# no_log also hides why the task failed, so the next task reports that.
- name: Run the installer, which ends when the node is Ready
  ansible.builtin.command:
    cmd: >-
      sh -c 'read -r BALSA_TOKEN; [ -z "$BALSA_TOKEN" ] || export BALSA_TOKEN; exec timeout 900 "$@" </dev/null' sh
      {{ balsa_installer }} {{ balsa_settings.options }}
    stdin: "{{ balsa_token.stdout | default('') }}\n"
  register: balsa_installation
  changed_when: true
  ignore_errors: true
  no_log: true

- name: Stop if the installer has failed
  ansible.builtin.fail:
    msg: "{{ [timed_out if balsa_installation.rc | default(0) == 124 else balsa_installation.msg] + errors.splitlines() }}"
  when: balsa_installation is failed
  vars:
    timed_out: The node was not Ready after 15 minutes. See journalctl -u balsad on the node.
    errors: "{{ balsa_installation.stderr | default(balsa_installation.module_stderr) | default('') | string }}"

- name: Show the installer's warnings, such as ports that a firewall closes
  ansible.builtin.debug: { msg: "{{ warnings }}" }
  when: warnings | length > 0
  vars:
    warnings: "{{ balsa_installation.stderr_lines | default([]) | select('search', 'warning') | list }}"
