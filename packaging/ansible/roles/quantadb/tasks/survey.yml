---
# Nothing changes before this file has passed.  It also asks the machines that --limit leaves out.
- name: Check the variables
  ansible.builtin.import_tasks: check.yml

- name: Look at every machine of the inventory
  quantadb_step:
    run: [survey, describe]
    input:
      name: "{{ item }}"
      cluster: "{{ quantadb_cluster_name }}"
      version: "{{ quantadb_version }}"
      major: "{{ quantadb_postgresql }}"
      minor: "{{ quantadb_postgresql_minor | string }}"
      port: "{{ quantadb_port }}"
      packages: "{{ quantadb_packages | join(' ') }}"
      discard: "{{ quantadb_discard_data }}"
      address: "{{ '' if item in quantadb_guests else quantadb_address }}"
      host: "{{ quantadb_hosts[item] }}"
      hosts: "{{ ansible_play_batch | map('extract', quantadb_hosts) | join(' ') }}"
  delegate_to: "{{ item }}"
  loop: "{{ quantadb_machines }}"
  run_once: true  # noqa: run-once
  ignore_unreachable: true
  ignore_errors: true  # Otherwise run_once ends the play even at an ignored unreachable machine.
  check_mode: false
  register: quantadb_answers

- name: Collect the answers
  ansible.builtin.set_fact:
    quantadb_survey: "{{ dict(quantadb_list | map(attribute='name') | zip(quantadb_list)) }}"
  vars:
    quantadb_list: "{{ quantadb_answers.results | selectattr('facts', 'defined') | map(attribute='facts') | select | list }}"

- name: Refuse to endanger data or to create a second cluster
  ansible.builtin.fail:
    msg: "{{ quantadb_refusal }} Nothing was changed."
  when: quantadb_refusal != ''
  run_once: true  # noqa: run-once
  vars:
    quantadb_refusal: "{{ quantadb_survey | quantadb_refusal(quantadb_run) }}"
