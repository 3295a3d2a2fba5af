---
- name: Restore a backup beside the cluster, or delete that copy
  any_errors_fatal: true
  block:
    - name: Survey the machines
      ansible.builtin.import_tasks: survey.yml
      vars:
        quantadb_purpose: copy

    - name: Replace the copy
      when: not ansible_check_mode
      vars:
        quantadb_place: >-
          {{ quantadb_copy_host or quantadb_standbys | select('in', ansible_play_batch) | first | default(quantadb_origin) }}
      block:
        - name: Refuse a machine without data
          ansible.builtin.fail:
            msg: quantadb_copy_host must be a member with data that this run includes. Nothing was changed.
          when: quantadb_place not in quantadb_servers | map(attribute='name') | select('in', ansible_play_batch)
          run_once: true  # noqa: run-once

        - name: Delete an earlier copy
          quantadb_step:
            run: [backup, drop_copy]

        - name: Archive the latest commits
          quantadb_step:
            run: [backup, archive]
          delegate_to: "{{ quantadb_origin or inventory_hostname }}"
          when: quantadb_copy != 'absent' and quantadb_origin != ''
          run_once: true  # noqa: run-once

        - name: Restore and start the copy
          when: quantadb_copy != 'absent' and inventory_hostname == quantadb_place
          block:
            - name: Restore the copy
              quantadb_step:
                run: [backup, copy, "{{ quantadb_copy }}", "{{ quantadb_restore_from }}"]

            - name: Say where the copy is
              ansible.builtin.debug:
                msg: "On {{ inventory_hostname }}, connect to the copy with: sudo -u postgres psql -p 5499"
