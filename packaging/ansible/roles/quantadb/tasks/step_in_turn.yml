---
# A single task would go on with the next machine after a failure.
- name: Take the step "{{ quantadb_words[1] }}" on {{ quantadb_turn }}  # noqa: name[template]
  quantadb_step:
    run: "{{ quantadb_words }}"
  when: inventory_hostname == quantadb_turn
