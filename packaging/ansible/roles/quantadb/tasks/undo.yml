---
# If quantadb_outcome is a failure on one machine, all of them get their previous files back.
- name: Take the change back
  when: quantadb_failures | length > 0
  vars:
    quantadb_failures: "{{ ansible_play_batch | map('extract', hostvars, 'quantadb_outcome') | select('failed') | list }}"
  block:
    - name: Put the previous files back
      quantadb_step:
        run: [member, undo]

    - name: Report the failure
      ansible.builtin.fail:
        msg: "{{ quantadb_failures[0].msg }}\nThe members have their previous files again."
      run_once: true  # noqa: run-once
