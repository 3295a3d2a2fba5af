---
- name: Turn the cluster into a primary with standbys
  any_errors_fatal: true
  vars:
    quantadb_password: "{{ ('quantadb standby ' ~ quantadb_secret | string | trim) | hash('sha256') }}"
    quantadb_leavers: "{{ quantadb_servers | rejectattr('found', 'eq', 'data') | map(attribute='name') | list }}"
    quantadb_returns: "{{ quantadb_leave_to == 'patroni' and inventory_hostname in quantadb_leavers }}"
  block:
    - name: Survey the machines
      ansible.builtin.import_tasks: survey.yml
      vars:
        quantadb_purpose: leave

    - name: Check that the server can leave
      quantadb_step:
        run: [leave, check, "{{ quantadb_leave_to if inventory_hostname in quantadb_leavers else 'postgresql' }}"]
      when: quantadb_own.found in ['own', 'left']
      check_mode: false
      register: quantadb_checked

    - name: Leave
      when: not ansible_check_mode
      block:
        - name: Let the standbys log in
          quantadb_step:
            run: [leave, prepare]
            input: {password: "{{ quantadb_password }}"}

        - name: Dissolve the cluster
          quantadb_step:
            run: [leave, dissolve]
            input: {password: "{{ quantadb_password }}"}
          delegate_to: "{{ quantadb_origin }}"
          run_once: true  # noqa: run-once
          register: quantadb_steps

        - name: Let one standby leave at a time, and the primary last
          ansible.builtin.include_tasks: step_in_turn.yml
          loop: "{{ quantadb_standbys + [quantadb_origin] }}"
          loop_control:
            loop_var: quantadb_turn
          vars:
            quantadb_words: [leave, leave, "{{ quantadb_steps.facts[quantadb_turn] | default('') }}"]

        - name: Hand the servers back to Patroni
          ansible.builtin.include_tasks: patroni.yml
          when: quantadb_leave_to == 'patroni'

        - name: Hand the server over
          quantadb_step:
            run: [leave, "{{ 'hand_over' if quantadb_returns else 'finish' }}"]
