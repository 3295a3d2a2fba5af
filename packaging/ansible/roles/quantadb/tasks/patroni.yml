---
- name: Let commits accept Patroni's names of the standbys
  quantadb_step:
    run: "{{ ['leave', 'accept'] + quantadb_leavers | map('extract', hostvars, ['quantadb_checked', 'facts', 'patroni_name']) | list }}"
  when: inventory_hostname == quantadb_origin and quantadb_returns

- name: Start Patroni, first on the primary
  ansible.builtin.include_tasks: step_in_turn.yml
  loop: "{{ ([quantadb_origin] + quantadb_standbys) | select('in', quantadb_leavers) | list }}"
  loop_control:
    loop_var: quantadb_turn
  vars:
    quantadb_words: [leave, start_patroni]

# Patroni's limits are lower, and a standby can lower them only after the primary.
- name: Restart the servers, first the primary
  ansible.builtin.include_tasks: step_in_turn.yml
  loop: "{{ ([quantadb_origin] + quantadb_standbys) | select('in', quantadb_leavers) | list }}"
  loop_control:
    loop_var: quantadb_turn
  vars:
    quantadb_words: [leave, restart]

- name: Resume Patroni
  quantadb_step:
    run: [leave, resume]
  when: inventory_hostname == quantadb_origin and quantadb_returns
