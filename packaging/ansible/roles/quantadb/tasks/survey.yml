---
# Nothing changes before this file has passed.  It also asks the machines that --limit leaves out.
- name: Look at every machine of the inventory
  ansible.builtin.script:
    cmd: >-
      member.sh {{ quantadb_postgresql | string | quote }} {{ quantadb_timeout | int }} survey {{ item }}
      {{ quantadb_cluster_name }} {{ quantadb_version }} {{ quantadb_discard_data | string | quote }}
      {{ quantadb_address | quote }}
  delegate_to: "{{ item }}"
  loop: "{{ quantadb_machines }}"
  run_once: true  # noqa: run-once
  ignore_unreachable: true
  ignore_errors: true  # Otherwise run_once ends the play even at an ignored unreachable machine.
  check_mode: false
  changed_when: false
  register: quantadb_answers

- name: Collect the answers
  ansible.builtin.set_fact:
    quantadb_survey: "{{ dict(quantadb_list | map(attribute='name') | zip(quantadb_list)) }}"
  vars:
    quantadb_list: >-
      {{ quantadb_answers.results | selectattr('stdout', 'defined') | map(attribute='stdout')
         | map('regex_search', '[{]"name".*[}]') | select | map('from_json') | list }}

- name: Refuse to endanger data or to create a second cluster
  ansible.builtin.fail:
    msg: "{{ quantadb_refusal | trim }} Nothing was changed."
  when: quantadb_refusal | trim != ''
  run_once: true  # noqa: run-once
  vars:
    quantadb_refusal: "{{ lookup('ansible.builtin.template', 'refusal.j2') | default('', true) }}"
