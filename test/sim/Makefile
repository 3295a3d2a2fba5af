# Builds the simulator.  OUT: where; FLAGS: optimization and sanitizers.
ifndef PG_CONFIG
PG_CONFIG := $(shell scripts/pg_config.sh)
endif
OUT   ?= build/sim
FLAGS ?= -O2
CC     = gcc

# The coordinator, but for what has no place in a simulator: certificates, joins over the network, the streamer of a
# witness, other addresses, the router, the freeze of a real server's WAL, and Raft's files.
LEFT_OUT = relay address caller certificates copy damage databases discovery freeze health init join multicast
LEFT_OUT += lead retention router_state token early_streamer
RAFT     = $(filter-out src/raft/storage%.c src/raft/disk.c,$(wildcard src/raft/*.c))

# The simulated servers have no PostgreSQL port and no archive.
LEFT_OUT += last_segment own_port probe sql_port

# Nor do they have volumes, logins or TCP.  A sick primary stands for every reason to step down.
LEFT_OUT += hung hung_receiver logins mounts network step_down volumes

# No decision depends on the list of problems.
LEFT_OUT += problem_report

# What the features do in the coordinator.  Backups, forming a cluster and comparing members are not simulated.
FEATURES = config/change config/coordinator config/restart config/sync config/trial_coordinator upgrade/coordinator
FEATURES += region/coordinator region/founder region/notice region/offer region/successor region/survey region/swap
FEATURES += bootstrap/repair sleep/return

CLUSTER  = $(filter-out $(foreach name,$(LEFT_OUT),%/$(name).c),$(wildcard src/cluster/*.c src/cluster/*/*.c)) \
	$(FEATURES:%=src/%.c) $(RAFT) src/base/archived.c src/base/shmem.c src/base/datadir/state_file.c
CORE     = $(wildcard src/core/*/*.c)
SIM      = $(filter-out test/sim/image.c,$(wildcard test/sim/*.c))
HEADERS  = $(wildcard src/*/*.h src/*/*/*.h test/sim/*.h) test/sim/Makefile

CFLAGS = -std=gnu2x -g -D_GNU_SOURCE -U_FORTIFY_SOURCE $(FLAGS) -Wall -Wextra -Werror -Wno-unused-parameter \
	-Wno-sign-compare -Wno-missing-field-initializers -Wno-clobbered -Wno-maybe-uninitialized -fwrapv -fno-strict-aliasing -fPIC -fno-semantic-interposition -fno-plt \
	-DQDB_RULE_SWITCHES -I$(shell $(PG_CONFIG) --includedir-server) -Isrc -Itest/sim $(RAFT_CFLAGS)

all: $(OUT)/sim $(OUT)/image.so

$(OUT)/image.so: $(CLUSTER:%.c=$(OUT)/image/%.o) $(CORE:%.c=$(OUT)/%.o) $(OUT)/test/sim/image.o
	$(CC) $(CFLAGS) -shared -Wl,-Bsymbolic -Wl,-z,now -o $@ $^ $(RAFT_LIBS)

$(OUT)/sim: $(SIM:%.c=$(OUT)/%.o) $(CORE:%.c=$(OUT)/%.o)
	$(CC) $(CFLAGS) -rdynamic -o $@ $^ -ldl

$(OUT)/image/%.o: %.c $(HEADERS)
	@mkdir -p $(@D)
	$(CC) $(CFLAGS) -include test/sim/redirect.h -c -o $@ $<

$(OUT)/%.o: %.c $(HEADERS)
	@mkdir -p $(@D)
	$(CC) $(CFLAGS) -c -o $@ $<
