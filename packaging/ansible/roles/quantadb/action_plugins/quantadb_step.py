"""Runs a step of a script in files/ on a machine.

    quantadb_step:
      run: [SCRIPT, STEP, ARGUMENT, ...]    no argument is secret
      input: {NAME: VALUE}                  the shell variable input_NAME, which can be secret

Like the module "script", this needs no Python on the machine.  It also sends the files that the script reads with
".", and names the server that the survey has found.  These lines of the output become the result:

    changed: TEXT
    warning: TEXT
    facts: JSON
"""
import json
import os
import re
import shlex

from ansible.plugins.action import ActionBase
from ansible.utils.display import Display

FILES = os.path.join(os.path.dirname(os.path.dirname(os.path.abspath(__file__))), 'files')


def read_script(name):
    with open(os.path.join(FILES, name), encoding='utf-8') as file:
        return re.sub(r'^\. "\$\(dirname "\$0"\)/(.+)"$', lambda line: read_script(line[1]), file.read(), flags=re.M)


def as_text(value):
    return json.dumps(value, default=str) if isinstance(value, (dict, list, bool)) else str(value)


class ActionModule(ActionBase):
    TRANSFERS_FILES = True
    _VALID_ARGS = frozenset(('run', 'input'))

    def execute(self, script, arguments):
        shell = self._connection._shell
        path = shell.join_path(shell.tmpdir, 'step.sh')
        try:
            self._transfer_data(path, script)
            self._fixup_perms2((shell.tmpdir, path), execute=False)
            return self._low_level_execute_command(shlex.join(['/bin/bash', path] + arguments))
        finally:
            self._remove_tmp_path(shell.tmpdir)

    def run(self, tmp=None, task_vars=None):
        result = super().run(tmp, task_vars)
        machine = self._task.delegate_to or task_vars['inventory_hostname']
        server = task_vars.get('quantadb_survey', {}).get(machine, {})
        name, *arguments = [as_text(word) for word in self._task.args['run']]
        variables = {'input_' + key: value for key, value in self._task.args.get('input', {}).items()}
        variables['surveyed_data'] = server.get('data', '')
        script = ''.join(f'{key}={shlex.quote(as_text(value))}\n' for key, value in variables.items())
        timeout = int(self._templar.template(task_vars['quantadb_timeout']))
        answer = self.execute('exec 2>&1\n' + script + read_script(name + '.sh'),
                              [server.get('instance', ''), str(timeout)] + arguments)

        # With a terminal, the lines end with CRLF.
        result.update(changed=False, facts={})
        lines = []
        for line in filter(None, re.split('[\r\n]+', answer['stdout'])):
            kind, _, text = line.partition(': ')
            if kind == 'facts':
                result['facts'] = json.loads(text)
            elif kind == 'warning':
                Display().warning(f'{machine}: {text}')
            else:
                result['changed'] |= kind == 'changed'
                lines.append(line)
        result['msg'] = '\n'.join(lines)
        if answer['rc'] != 0:
            result.update(failed=True, msg=result['msg'] or answer['stderr'])
        return result
