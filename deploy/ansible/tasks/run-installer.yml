# Runs the command in balsa_installer with the node's options, and with the join token if the node has got one.

# The token goes through standard input, because a command line is public on the node, and sudo logs the variables of
# "environment". The input is never empty: Ansible would then leave the terminal of ssh in its place, and "read" would
# wait for ever. The options follow the token, because Ansible replaces variables in a command, even in single quotes.
#
# The shell expands the options' quotes, variables and substitutions. But the options are one list of words, in which
# memory.available<1Gi is no redirection and a line break ends nothing. So the script first escapes the shell's operators
# and wildcards, and drops line breaks and comments. It does that only outside quotes and substitutions, which is where
# the shell itself can parse the text so far.
#
# Without no_log, Ansible writes the token and the options into the node's system log, and into its verbose output.
# no_log also hides why the task failed, so the next task reports that.
- name: Run the installer, which ends when the node is Ready
  ansible.builtin.command:
    argv:
      - timeout
      - "900"
      - sh
      - -c
      - |
        read -r token
        rest=$(cat) words= newline='
        '
        is_closed() { printf ': %s\n' "$words" | sh -n 2>/dev/null; }
        while [ -n "$rest" ]; do
          case $rest in
            '\') break ;;
            '\'?* | '$('*) next=${rest%"${rest#??}"} ;;
            *) next=${rest%"${rest#?}"} ;;
          esac
          rest=${rest#"$next"}
          case $next in
            ['<>&|;()*?[']) if is_closed; then next="\\$next"; fi ;;
            "$newline") if is_closed; then next=' '; fi ;;
            '#') case $words in '' | *[[:space:]]) if is_closed; then next= rest=${rest#"${rest%%"$newline"*}"}; fi ;; esac ;;
          esac
          words=$words$next
        done
        is_closed || { echo 'A quote or a substitution is not closed in balsa_server_args or balsa_agent_args.' >&2; exit 2; }

        eval "set -- $words"
        [ -z "$token" ] || export BALSA_TOKEN="$token"
        exec {{ balsa_installer }} "$@" </dev/null
    stdin: "{{ balsa_token.stdout | default('') }}\n{{ balsa_settings.options }}"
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
