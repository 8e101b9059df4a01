# Checks the inventory's variables, before any node is changed.
- name: Refuse the settings of k3s-ansible that would be ignored
  ansible.builtin.assert:
    that: not query('ansible.builtin.vars', item, default='') | first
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

# YAML has already turned 0.10 into 0.1, 0644 into 420 and "no" into false, so only a string is sure to be what its
# author wrote. The test "is string" would refuse a value from ansible-vault. A key without a value counts as unset.
- name: Refuse settings that are not strings
  ansible.builtin.assert:
    that:
      - query('ansible.builtin.vars', item, default='') | first in [none, text]
      # Quotes in substitutions and comments follow other rules, so the node's shell checks such a text.
      - text is match(closed_quotes) or text is search('[$][({]|[`#]')
    fail_msg: >-
      {{ item }} must be one string, in which every quote is closed.
      Write it as on a command line, and not as a list, a mapping, a number or a boolean.
    quiet: true
  loop: [balsa_server_args, balsa_agent_args, balsa_join_address, balsa_data_dir]
  vars:
    text: "{{ query('ansible.builtin.vars', item, default='') | first | string }}"
    closed_quotes: >-
      (?s)(?:[^'"\\]|\\.|'[^']*'|"(?:[^"\\]|\\.)*")*$

# Any answer of a node can contain facts, and Ansible lets those override the inventory's variables. They do not
# override set_fact. So the settings are copied here, before the first task runs on a node, and later tasks read only
# the copy. The options are not logged, because one such as --notify-url holds a secret.
- name: Note the settings
  ansible.builtin.set_fact:
    balsa_settings:
      archives: "{{ [balsa_archives | default([], true)] | flatten | map('string') | map('expanduser') | list }}"
      options: "{{ options | trim }}"
      # An IPv6 address needs brackets.
      join_address: "{{ address | string | regex_replace('^([0-9a-fA-F]*:){2,}[0-9a-fA-F]*$', '[\\g<0>]') | string }}"
  vars:
    options: "{{ (balsa_server_args if 'server' in group_names else balsa_agent_args) | default('', true) }}"
    address: "{{ balsa_join_address | default(ansible_host, true) | default(inventory_hostname) }}"
  no_log: true
