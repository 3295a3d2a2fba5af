"""Decides from the survey (files/survey.sh) whether a run may begin.

Each function yields reasons to refuse, and the first one counts.  "run" is quantadb_run in vars/main.yml.
"""

DISCARD = 'If you are sure that nobody needs that data, delete it for good with -e quantadb_discard_data={}.'


def names(machines):
    return ', '.join(machine['name'] for machine in machines)


def having(machines, *kinds):
    return [machine for machine in machines if machine['found'] in kinds]


def check_reach(machines, run):
    silent = run['silent']
    if silent and not any(machine['cluster_id'] for machine in machines):
        yield (f'Could not reach {", ".join(silent)}, and no other machine is a member. A new cluster needs all '
               'machines, because a missing one could have the only copy of the data.')
    if set(silent) & set(run['batch']):
        yield (f'Could not reach {", ".join(silent)}. '
               f"To continue with the others, add --limit 'all:!{':!'.join(silent)}'.")
    problems = [f'{machine["name"]} {machine["problem"]}' for machine in machines
                if machine['problem'] and machine['name'] in run['batch']]
    if problems:
        yield ' '.join(problems)


def check_strangers(machines, run):
    """Deletion is no cure for a wrong name or address, so it is never offered for a member or a replicated server."""
    included = [machine for machine in machines if machine['name'] in run['batch']]
    for machine in having(included, 'other'):
        yield (f'{machine["name"]} is a member of another cluster, "{machine["cluster"]}", but quantadb_cluster_name '
               f'is "{run["cluster"]}". Correct that name, or the address of the machine.')
    for machine in having(included, 'left'):
        yield f'{machine["name"]} has left the cluster. Complete that with leave.yml.'
    for machine in having(included, 'unknown'):
        yield (f'{machine["name"]} has a server that is stopped or refuses the user postgres, and may have data. '
               'Start it, and admit that user with "local all postgres peer" in pg_hba.conf.')
    if run['adopt']:
        return
    for machine in having(included, 'handmade'):
        yield (f'{machine["name"]} is a member of a cluster that this role does not manage yet. '
               'To take it over with its data, add -e quantadb_adopt=true.')
    for machine in having(included, 'data'):
        reason = f'{machine["name"]} has a database that is not empty.'
        if having(machines, 'own') and not machine['replicates']:
            yield f'{reason} Check the address of the machine. {DISCARD.format(machine["system"])}'
        yield f'{reason} Check the address of the machine, or keep the data and adopt it with -e quantadb_adopt=true.'


def check_adoption(machines, run):
    servers = having(machines, 'data', 'moving', 'handmade')
    if not servers:
        if not having(machines, 'own'):
            yield 'No machine has a running server with data, so there is nothing to adopt.'
        return
    if run['left_out']:
        yield f'An adoption needs all machines, but this run leaves out {", ".join(run["left_out"])}.'
    with_data = [machine for machine in servers if machine['name'] not in run['guests']]
    for machine in having(servers, 'data'):
        if machine['name'] in run['guests']:
            yield f'{machine["name"]} has data, so its quantadb_role must be voter or replica.'
    if len({machine['system'] for machine in with_data}) > 1:
        yield ('These servers are not copies of one database: '
               + ', '.join(f'{machine["name"]} has {machine["system"]}' for machine in with_data)
               + '. Correct the inventory.')
    if having(servers, 'data') and having(machines, 'own', 'handmade'):
        yield (f'{names(having(servers, "data"))} must join the existing cluster with quantadb_join(), '
               'or be taken out of the inventory.')
    primaries = [machine for machine in with_data if not machine['standby']]
    if len(primaries) > 1 or not primaries and not having(servers, 'moving'):
        yield f'An adoption needs exactly one primary in the inventory, but found {names(primaries) or "none"}.'
    for primary in primaries:
        if primary['name'] not in run['voters']:
            yield f'{primary["name"]} is the primary, so it must be a voter.'
    for machine in servers:
        if machine['objection']:
            yield f'{machine["name"]} {machine["objection"]}'
        missing = sorted(set(machine['members']) - {other['name'] for other in machines})
        if missing:
            yield f'The inventory must have every member under its node name, but lacks {", ".join(missing)}.'
        if machine['patroni_members'] > len(with_data):
            yield (f'Patroni has {machine["patroni_members"]} members, but the inventory has only {names(with_data)}. '
                   'Add the others, or stop Patroni on them.')


def check_beginning(machines, run):
    members = [machine for machine in machines if machine['cluster_id']]
    if len({machine['cluster_id'] for machine in members}) > 1:
        yield ('The machines are members of different clusters with this name: '
               + ', '.join(f'{machine["name"]} of {machine["cluster_id"]}' for machine in members)
               + '. Take those of the wrong cluster out of the inventory.')
    if members and run['restore'] and not any(machine['restored'] for machine in machines):
        yield (f'quantadb_restore creates a new cluster, but there are still members: {names(members)}. '
               'To get back a table or rows, use copy.yml.')
    if members or run['adopt']:
        return
    if any(machine['formed'] for machine in machines) and not run['restore']:
        yield ("The cluster has existed, but no machine has a member's data. Check that the volumes are mounted, or "
               'restore a backup with -e quantadb_restore=latest.')
    if run['left_out']:
        yield (f'A new cluster needs all machines, but this run leaves out {", ".join(run["left_out"])}. '
               'Run it without --limit or serial.')
    if not run['create'] and not run['restore']:
        yield ('No machine is a member. If the cluster has existed, bring back its machines or volumes, or restore a '
               'backup with -e quantadb_restore=latest. To create an empty cluster, add '
               '-e quantadb_create_cluster=true to this run.')


def check_layout(machines, run):
    for machine in having(machines, 'own', 'handmade'):
        if machine['node'] != machine['name']:
            yield (f'{machine["name"]} is the member "{machine["node"]}". '
                   'Give it that name in the inventory, or correct its address.')
        if machine['guest'] != (machine['name'] in run['guests']):
            yield (f'{machine["name"]} is a member {"without" if machine["guest"] else "with"} data, which cannot '
                   'change. Correct its quantadb_role.')
    left_out = [machine for machine in having(machines, 'own') if machine['name'] in run['left_out']]
    behind = [machine for machine in left_out if machine['layout'] != run['layout']]
    if behind:
        yield f'The machines or voters in the inventory have changed, so the run must include {names(behind)}.'
    addresses = [machine['address'] for machine in machines if machine['address'] and machine['name'] in run['batch']]
    if len(set(addresses)) < len(addresses):
        yield ('The subnet of quantadb_address must connect the machines, but some have the same address in it: '
               f'{", ".join(addresses)}.')
    unaware = [machine for machine in left_out if not machine['guest'] and set(addresses) - set(machine['peers'])]
    if unaware:
        yield f'The peers of keepalived have changed, so the run must include {names(unaware)}.'
    if len({machine['major'] for machine in machines}) > 1:
        yield 'The machines have different major versions of PostgreSQL. Set quantadb_postgresql.'


def check_copy(machines, run):
    if not run['copy']:
        yield 'Add -e quantadb_copy=TIME, with a time such as 2026-03-01T12:00:00+00, or latest, or absent.'
    if not having(machines, 'own'):
        yield f'No machine is a member of the cluster "{run["cluster"]}".'


def check_leaving(machines, run):
    if run['leave'] != run['cluster']:
        yield f'This ends the cluster and its automatic failover. To confirm, add -e quantadb_leave={run["cluster"]}.'
    if run['left_out']:
        yield f'Leaving needs all machines, but this run leaves out {", ".join(run["left_out"])}.'
    members = having(machines, 'own', 'left')
    if not members or len(members) < len(machines) and not having(machines, 'left'):
        yield (f'Not every machine is a member of the cluster "{run["cluster"]}" that this role manages: '
               f'{names(machine for machine in machines if machine not in members)}.')


def refusal(survey, run):
    machines = list(survey.values())
    checks = {
        'site': [check_strangers] + [check_adoption] * run['adopt'] + [check_beginning, check_layout],
        'copy': [check_copy],
        'leave': [check_leaving],
    }[run['purpose']]
    return next((reason for check in [check_reach] + checks for reason in check(machines, run)), '')


class FilterModule:
    def filters(self):
        return {'quantadb_refusal': refusal}
