#!/usr/bin/env bash
#
# node.sh prepare [kubernetes|docker] | up [kubernetes|docker] | image [NAME] | run COMMAND... | down | supported
#	Runs a one-node Kubernetes cluster or a Docker engine for the tests.  Needs root.
#
#	prepare		installs the node and the base images, if they are missing or out of date; the only
#				step that uses the network
#	up			prepares if necessary, and starts the node without any containers or volumes
#	image		builds this tree's Containerfile, and loads it into the node as localhost/NAME
#				(default: localhost/quantadb); Docker builds on an imitation of the official image
#	operator	after "image", does the same for the operator, as localhost/quantadb-operator; the first
#				time, it downloads two libraries.  "operator NAME TREE" builds that of another tree
#	run			runs kubectl, helm, docker, psql or another command on the node, in /src, which
#				is this tree, read-only
#	down		stops the node
#	supported	fails, and prints the reason, if the node cannot run on this machine
#
#	NODE_DIR	the node's files (build/node); nodes with different directories are independent
#	SUITE		the Debian release of the base images (trixie)
#	PG_MAJOR	the PostgreSQL version of that release (17)
#	UPGRADE_TO	a newer version, from conda-forge, that "prepare" and "image" add to the bases; the image has both
#	ONLY_MAJOR	one of those two versions, for an image that has QuantaDB for only that one
#	DNS_TTL		how many seconds Kubernetes caches names, including unknown ones (30)
#	COPT		compiler options for the extension (-O0 -g0)
#
# The node has its own root directory and its own network, mount, PID, cgroup, IPC and UTS
# namespaces.  It has no link or route to the outside.  /sys and /proc/sys are read-only, except
# for the node's own /proc/sys/net.  Kubernetes comes from conda-forge, so it needs micromamba.
#
set -euo pipefail
self=$(readlink -f "$0")
tree=${self%/test/containers/*}
state=$(realpath -m "${NODE_DIR:-$tree/build/node}")
root=$state/node
suite=${SUITE:-trixie}
major=${PG_MAJOR:-17}
new_major=${UPGRADE_TO:-}
dns_ttl=${DNS_TTL:-30}
address=10.77.0.1
compilers='gcc libc6-dev make pkg-config ccache libraft-dev libmicrohttpd-dev libgnutls28-dev libcurl4-openssl-dev
	libssl-dev liblz4-dev libzstd-dev libicu-dev libkrb5-dev libpq-dev'
cgroup=quantadb-node-$(cksum <<<"$state" | cut -d ' ' -f 1)
node_env=(PATH=/opt/k8s/bin:/usr/sbin:/usr/bin HOME=/root LANG=C.UTF-8 KUBECONFIG=/etc/k8s/kubeconfig)

die() { echo "node.sh: $*" >&2; exit 1; }

await() {	# seconds, command...
	local end=$((SECONDS + $1))
	shift
	until "$@" >/dev/null 2>&1; do
		[ $SECONDS -lt $end ] || die "timed out waiting for \"$*\"; see $state/node.log and $root/var/log"
		sleep 0.5
	done
}

supported() {	# kind
	if [ "$(id -u)" != 0 ]; then
		echo "needs root"
	elif [ -e /sys/fs/cgroup/cgroup.controllers ]; then
		echo "needs version 1 of cgroups"
	elif [ "${1:-kubernetes}" = kubernetes ] && [ ! -x "$root/opt/k8s/bin/kubelet" ] && ! command -v micromamba >/dev/null; then
		echo "needs micromamba to install Kubernetes"
	else
		return 0
	fi
	return 1
}

# ---- installation ----

bootstrap() {	# suite, target, options of mmdebstrap...
	local mirror
	command -v mmdebstrap >/dev/null || "$tree/scripts/deps.sh" mmdebstrap
	"$tree/scripts/apt.sh" lists
	# shellcheck disable=SC2016 # a field of apt-get
	mirror=${DEBIAN_MIRROR:-$(apt-get indextargets --format '$(REPO_URI)' 'Label: Debian' | sed -n 1p)}
	# If mmdebstrap is killed, its mounts must not stay behind.
	unshare --mount mmdebstrap --variant=apt --dpkgopt=force-unsafe-io --aptopt='Acquire::Check-Valid-Until "false"' --aptopt='Acquire::Retries "3"' \
		--dpkgopt='path-exclude=/usr/share/doc/*' --dpkgopt='path-exclude=/usr/share/man/*' \
		--dpkgopt='path-exclude=/usr/share/locale/*/*' "${@:3}" "$1" "$2" "$mirror"
}

# Changes whenever the installation would have another result, as after a change of the packages.
recipe() {	# function, its inputs...
	{ declare -f bootstrap "$1"; echo "${@:2}"; } | cksum
}

node_recipe() { recipe install_node; }
bases_recipe() { recipe install_bases "$suite" "$compilers" "$(cat "$tree/packaging/container/packages")"; }
official_recipe() { recipe install_official "$suite" "$compilers" "$(cat "$tree"/{packaging/container/packages,test/containers/official.sh})"; }
new_server_recipe() { recipe install_new_server; }

is_current() { [ -e "$1" ] && [ "$(cat "$1")" = "$2" ]; }	# stamp file, recipe

install_node() {
	rm -rf "$state/have-node" "$root"
	bootstrap trixie "$root" --include=mount,containerd,runc,containernetworking-plugins,iptables,iproute2,conntrack,buildah,netavark \
		--include=catatonit,docker.io,docker-cli,docker-compose,openssl,curl,jq,procps,postgresql-client,python3-psycopg2
	node_recipe >"$state/have-node"
}

# Two root file systems: "base" has what the image needs, and "builder" also what the build needs.
# To save time, both lack JIT, and the server's headers are unpacked without their dependency, LLVM.
install_bases() {
	local new=$state/bases.part runtime
	runtime=$(xargs <"$tree/packaging/container/packages")
	rm -rf "$new"
	mkdir "$new"
	# shellcheck disable=SC2016 # $1 is expanded by the hooks
	NEW=$new COMPILERS=$compilers HEADERS=postgresql-server-dev-$major TMPDIR=$new \
		bootstrap "$suite" /dev/null --format=null --include="postgresql-$major libraft0 libmicrohttpd12t64 $runtime" \
		--dpkgopt='path-exclude=/usr/lib/*/libLLVM*' --dpkgopt='path-exclude=/usr/lib/*/libz3*' \
		--dpkgopt='path-exclude=/usr/lib/postgresql/*/lib/llvmjit*' --dpkgopt='path-exclude=/usr/lib/postgresql/*/lib/bitcode/*' \
		--essential-hook='mkdir -p "$1/etc/postgresql-common" && echo "create_main_cluster = false" >"$1/etc/postgresql-common/createcluster.conf"' \
		--customize-hook='pack() {
				tar -C "$1" -cf "$NEW/$2" --one-file-system --exclude="./dev/*" --exclude="./var/cache/apt/*" --exclude="./var/lib/apt/lists/*" .
			}
			export APT_CONFIG="$MMDEBSTRAP_APT_CONFIG"
			pack "$1" base &&
			apt-get -q -y -o DPkg::Chroot-Directory="$1" install $COMPILERS &&
			(cd "$NEW" && apt-get -q download "$HEADERS") && dpkg-deb -x "$NEW/$HEADERS"_*.deb "$1" &&
			pack "$1" builder'
	mv "$new/builder" "$root/images/builder-$major.rootfs"
	mv "$new/base" "$root/images/base-$major.rootfs"
	rm -rf "$new"
	bases_recipe >"$root/images/bases-$major.recipe"
}

# A root file system like that of the official image, which has neither compilers nor pgBackRest.  The node
# has no network, so apt finds what the Containerfile installs in an archive inside it.
install_official() {
	local new=$state/official.part
	command -v dpkg-scanpackages >/dev/null || "$tree/scripts/deps.sh" dpkg-dev
	rm -rf "$new"
	mkdir "$new"
	# shellcheck disable=SC2016 # $1 is expanded by the hooks
	HOOK=$tree/test/containers/official.sh PG_MAJOR=$major TMPDIR=$new \
		ARCHIVE="$compilers postgresql-server-dev-$major $(cat "$tree/packaging/container/packages")" \
		bootstrap "$suite" "$new/rootfs" --format=tar --include="passwd postgresql-$major locales libnss-wrapper xz-utils zstd" \
		--essential-hook='"$HOOK" essential "$1"' --customize-hook='"$HOOK" customize "$1"'
	mv "$new/rootfs" "$root/images/official-$major.rootfs"
	rm -rf "$new"
	official_recipe >"$root/images/official-$major.recipe"
}

# A Debian release has one version, and the next release's package needs another C library.  conda-forge's
# server uses that of the base.  Its build files name conda's compiler.
install_new_server() {
	local new=$state/server.part prefix=/usr/lib/postgresql/$new_major
	rm -rf "$new"
	micromamba create -q -y --always-copy -p "$new$prefix" --relocate-prefix "$prefix" -c conda-forge "postgresql=$new_major"
	sed -i '/define HAVE_XLOCALE_H/d' "$(find "$new" -name pg_config.h -path '*/server/*')"
	sed -i 's/\w*-conda-linux-gnu-//; s/^CC = cc/CC = gcc/; s/ -D_FORTIFY_SOURCE=2//' "$(find "$new" -name Makefile.global)"
	tar -C "$new" -cf "$root/images/server-$new_major.rootfs" --exclude='*.bc' --exclude=conda-meta --exclude=man ".$prefix"
	rm -rf "$new"
	new_server_recipe >"$root/images/server-$new_major.recipe"
}

prepare() {	# kind
	mkdir -p "$state"
	if ! is_current "$state/have-node" "$(node_recipe)"; then
		down
		install_node
	fi
	mkdir -p "$root/images"
	if [ -n "$new_major" ]; then
		is_current "$root/images/bases-$major.recipe" "$(bases_recipe)" || install_bases
		is_current "$root/images/server-$new_major.recipe" "$(new_server_recipe)" || install_new_server
		[ "${1:-kubernetes}" != docker ] || return 0
	elif [ "${1:-kubernetes}" = docker ]; then
		is_current "$root/images/official-$major.recipe" "$(official_recipe)" || install_official
		return
	fi
	is_current "$root/images/bases-$major.recipe" "$(bases_recipe)" || install_bases
	[ -x "$root/opt/k8s/bin/kubelet" ] ||
		micromamba create -q -y -p "$root/opt/k8s" -c conda-forge kubernetes-server kubernetes-node kubernetes-client kubernetes-helm etcd coredns
	[ -x "$root/opt/s3/bin/weed" ] || micromamba create -q -y -p "$root/opt/s3" -c conda-forge seaweedfs
}

# ---- confinement ----

# Print the ID of the node's process 1, if that is still running.
node_pid() {
	local pid
	pid=$(cat "$state/pid" 2>/dev/null) && [ "$(readlink "/proc/$pid/ns/pid")" = "$(cat "$state/pidns")" ] && echo "$pid"
}

run() {
	local pid
	pid=$(node_pid) || die "the node in $state is not running"
	nsenter -t "$pid" -m -n -p -u -i -C -r env -i -C /src "${node_env[@]}" "$@"
}

# The node's cgroups are below those of the caller, so that the caller's limits still apply.
enter_cgroups() {
	local name path dir
	while IFS=: read -r _ name path; do
		name=${name#name=}
		dir=/sys/fs/cgroup/${name:-unified}${path%/}/$cgroup
		mkdir -p "$dir"
		echo "$dir" >>"$state/cgroups"
		case $name in
		cpuset)
			cat "$dir/../cpuset.cpus" >"$dir/cpuset.cpus"
			cat "$dir/../cpuset.mems" >"$dir/cpuset.mems"
			;;
		memory) echo 6G >"$dir/memory.limit_in_bytes" ;;
		cpu) echo 4096 >"$dir/cpu.shares" ;;
		esac
		echo $$ >"$dir/cgroup.procs"
	done <<<"$(cat /proc/self/cgroup)"
}

mount_devices() {
	local name
	mount -t tmpfs -o mode=755 tmpfs dev
	mkdir dev/pts dev/shm
	for name in null zero full random urandom tty; do cp -a "/dev/$name" dev/; done
	mount -t devpts -o newinstance,ptmxmode=666 devpts dev/pts
	mount -t tmpfs tmpfs dev/shm
	ln -s pts/ptmx dev/ptmx
	ln -s /proc/self/fd dev/fd
	ln -s null dev/kmsg
	ln -s fd/0 dev/stdin
	ln -s fd/1 dev/stdout
	ln -s fd/2 dev/stderr
}

mount_cgroups() {
	local name
	mount -t tmpfs tmpfs sys/fs/cgroup
	while IFS=: read -r _ name _; do
		[ -n "$name" ] || continue
		mkdir "sys/fs/cgroup/${name#name=}"
		mount -t cgroup -o "${name/#name=/none,name=}" cgroup "sys/fs/cgroup/${name#name=}"
	done </proc/self/cgroup
}

protect_kernel_settings() {
	local setting name
	mount --bind proc/sys/net proc/sys/net
	mount --rbind proc/sys proc/sys
	mount -o remount,bind,ro proc/sys
	[ ! -e proc/sysrq-trigger ] || mount --bind /dev/null proc/sysrq-trigger
	# The kubelet would set these for the whole machine.  It finds plain files with the values that it wants.
	for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
		kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
		name=${setting%=*}
		echo "${setting#*=}" >"run/${name##*/}"
		[ ! -e "proc/sys/$name" ] || mount --bind "run/${name##*/}" "proc/sys/$name"
	done
	if [ -w proc/sys/vm/swappiness ] || [ ! -w proc/sys/net/ipv4/ip_forward ]; then die "could not protect /proc/sys"; fi
}

confine() {
	mount --bind "$root" "$root"
	cd "$root"
	mkdir -p src old
	mount --bind -o ro "$tree" src
	mount -t tmpfs tmpfs run
	mount -t proc proc proc
	mount -t sysfs -o ro sysfs sys
	mount_devices
	mount_cgroups
	protect_kernel_settings
	pivot_root . old
	cd /
	export "${node_env[@]}"
	hash -r
	umount -l /old
	mount --make-rshared /
	hostname node
	echo "127.0.0.1 localhost node" >/etc/hosts
	echo "nameserver $address" >/etc/resolv.conf
	ip link set lo up
	ip link add cni0 address 02:00:00:00:77:01 type bridge
	ip addr add $address/16 dev cni0
	ip link set cni0 up
	ip route add 10.96.0.0/24 dev cni0
}

# ---- Kubernetes ----

daemon() { "$@" >"/var/log/$1.log" 2>&1 & }

configure_kubernetes() {
	local token
	mkdir -p /etc/k8s /etc/cni/net.d
	cd /etc/k8s
	openssl req -x509 -newkey ec -pkeyopt ec_paramgen_curve:P-256 -nodes -days 30 -subj /CN=lab -keyout key.pem -out cert.pem \
		-addext "subjectAltName=IP:127.0.0.1,IP:$address,IP:10.96.0.1,DNS:kubernetes.default.svc"
	openssl ec -in key.pem -out ec.pem
	token=$(openssl rand -hex 16)
	echo "$token,admin,1,system:masters" >tokens
	cat >kubeconfig <<-END
		{"apiVersion": "v1", "kind": "Config", "current-context": "lab", "users": [{"name": "admin", "user": {"token": "$token"}}],
		 "clusters": [{"name": "lab", "cluster": {"server": "https://127.0.0.1:6443", "certificate-authority": "/etc/k8s/cert.pem"}}],
		 "contexts": [{"name": "lab", "context": {"cluster": "lab", "user": "admin"}}]}
	END
	chmod 600 kubeconfig
	cat >/etc/cni/net.d/lab.conflist <<-END
		{"cniVersion": "1.0.0", "name": "lab", "plugins": [{"type": "bridge", "bridge": "cni0", "isGateway": true, "hairpinMode": true,
		 "ipam": {"type": "host-local", "subnet": "10.77.0.0/16", "routes": [{"dst": "10.96.0.0/24"}]}}]}
	END
	cat >containerd.toml <<-END
		version = 2
		[plugins."io.containerd.grpc.v1.cri"]
		sandbox_image = "localhost/pause:latest"
		restrict_oom_score_adj = true # root may lack CAP_SYS_RESOURCE
		disable_apparmor = true
		cni.bin_dir = "/usr/lib/cni"
	END
	# The node shares its disk and memory, so the kubelet must not remove images or evict pods to free them.
	cat >kubelet.json <<-END
		{"apiVersion": "kubelet.config.k8s.io/v1beta1", "kind": "KubeletConfiguration", "cgroupDriver": "cgroupfs", "failCgroupV1": false,
		 "protectKernelDefaults": true, "oomScoreAdj": 0, "maxOpenFiles": $(ulimit -Hn), "failSwapOn": false, "enforceNodeAllocatable": [], "hairpinMode": "none",
		 "evictionHard": {"memory.available": "0%", "nodefs.available": "0%", "imagefs.available": "0%"}, "imageGCHighThresholdPercent": 100,
		 "localStorageCapacityIsolation": false, "clusterDNS": ["$address"], "clusterDomain": "cluster.local", "address": "$address",
		 "authentication": {"anonymous": {"enabled": false}, "x509": {"clientCAFile": "/etc/k8s/cert.pem"}}, "authorization": {"mode": "AlwaysAllow"},
		 "containerRuntimeEndpoint": "unix:///run/containerd/containerd.sock"}
	END
	cat >Corefile <<-END
		.:53 {
		bind $address
		errors
		kubernetes cluster.local in-addr.arpa {
		kubeconfig /etc/k8s/kubeconfig
		ttl $dns_ttl
		}
		cache $dns_ttl
		}
	END
}

start_kubernetes() {
	local config=--kubeconfig=/etc/k8s/kubeconfig
	configure_kubernetes
	daemon etcd --data-dir /var/lib/etcd --unsafe-no-fsync --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379
	daemon containerd --config containerd.toml
	daemon kube-apiserver --etcd-servers=http://127.0.0.1:2379 --advertise-address=$address --service-cluster-ip-range=10.96.0.0/24 \
		--tls-cert-file=cert.pem --tls-private-key-file=key.pem --token-auth-file=tokens --authorization-mode=RBAC \
		--service-account-issuer=https://kubernetes.default.svc --service-account-key-file=cert.pem --service-account-signing-key-file=ec.pem \
		--kubelet-client-certificate=cert.pem --kubelet-client-key=key.pem --kubelet-preferred-address-types=InternalIP
	await 240 kubectl get --raw /readyz
	daemon kube-controller-manager $config --leader-elect=false --secure-port=0 --service-account-private-key-file=ec.pem --root-ca-file=cert.pem
	daemon kube-scheduler $config --leader-elect=false --secure-port=0
	daemon kubelet $config --config=kubelet.json --node-ip=$address
	# By default, kube-proxy would resize the connection tracking table of the whole machine.
	daemon kube-proxy $config --proxy-mode=iptables --cluster-cidr=10.77.0.0/16 --oom-score-adj=0 --iptables-localhost-nodeports=false \
		--conntrack-max-per-core=0 --conntrack-tcp-timeout-established=0 --conntrack-tcp-timeout-close-wait=0
	daemon coredns -conf Corefile
}

# Print the manifests of the default storage class and its volumes.  A released volume is not reused.
volumes() {
	local i
	echo '{"apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "provisioner": "kubernetes.io/no-provisioner", "volumeBindingMode": "WaitForFirstConsumer",
		"metadata": {"name": "local", "annotations": {"storageclass.kubernetes.io/is-default-class": "true"}}}'
	for i in $(seq 1 "${NODE_VOLUMES:-60}"); do
		mkdir -p "$root/volumes/$i/lost+found"
		echo '{"apiVersion": "v1", "kind": "PersistentVolume", "metadata": {"name": "pv'"$i"'"}, "spec": {"storageClassName": "local",
			"capacity": {"storage": "10Gi"}, "accessModes": ["ReadWriteOnce"], "local": {"path": "/volumes/'"$i"'"}, "nodeAffinity": {"required":
			{"nodeSelectorTerms": [{"matchExpressions": [{"key": "kubernetes.io/hostname", "operator": "In", "values": ["node"]}]}]}}}}'
	done
}

# ---- images ----

import() {	# name, file or archive, its place in the image, options of "buildah config"...
	local container
	! run buildah inspect -t image "localhost/$1" 2>/dev/null || return 0
	container=$(run buildah from scratch)
	run buildah add -q "$container" "$2" "$3"
	run buildah config "${@:4}" "$container"
	run buildah commit -q --rm "$container" "localhost/$1"
} >/dev/null

save() {	# name
	rm -f "$root/images/$1.part"
	run buildah push -q "localhost/$1" "docker-archive:/images/$1.part:localhost/$1:latest"
	mv "$root/images/$1.part" "$root/images/$1.tar"
}

load() {	# name
	if [ "$(cat "$state/kind")" = docker ]; then run docker load --input "/images/$1.tar"; else run ctr -n k8s.io images import "/images/$1.tar"; fi
} >/dev/null

add_new_server() {	# base, name of the result
	local container
	! run buildah inspect -t image "localhost/$2" 2>/dev/null || return 0
	container=$(run buildah from --pull=never "localhost/$1")
	run buildah add -q "$container" "/images/server-$new_major.rootfs" /
	run buildah commit -q --rm "$container" "localhost/$2"
} >/dev/null

# The classic builder is the stricter one: it discards what a step writes into a volume of the base.
build_with_docker() {	# name
	local data=/var/lib/postgresql/data volume=/var/lib/postgresql/data
	is_current "$root/images/official-$major.recipe" "$(official_recipe)" || die "the base image is out of date; run \"node.sh prepare docker\""
	[ "$major" -lt 18 ] || data=/var/lib/postgresql/$major/docker volume=/var/lib/postgresql
	run docker image inspect "localhost/postgres:$major" >/dev/null 2>&1 || run docker import \
		--change "ENV PATH=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin:/usr/lib/postgresql/$major/bin" \
		--change "ENV LANG=en_US.utf8 PG_MAJOR=$major PGDATA=$data" --change "VOLUME $volume" --change 'ENTRYPOINT ["docker-entrypoint.sh"]' \
		--change 'CMD ["postgres"]' --change 'STOPSIGNAL SIGINT' --change 'EXPOSE 5432' "/images/official-$major.rootfs" "localhost/postgres:$major"
	run env DOCKER_BUILDKIT=0 docker build --network none --build-arg "PG_MAJOR=$major" --build-arg "BASE=localhost/postgres:$major" \
		--build-arg "COPT=${COPT:--O0 -g0}" -f packaging/container/Containerfile -t "localhost/$1" /src
}

image() {	# name
	if [[ $(cat "$state/kind") == docker && -z $new_major ]]; then build_with_docker "${1:-quantadb}"; else build_with_buildah "${1:-quantadb}"; fi
}

# Layers and ccache make a rebuild cheap.
build_with_buildah() {	# name
	local name=$1 path=/usr/local/sbin:/usr/local/bin:/usr/sbin:/usr/bin tag both versions=(--build-arg "PG_MAJOR=$major")
	is_current "$root/images/bases-$major.recipe" "$(bases_recipe)" || die "the base images are out of date; run \"node.sh prepare\""
	tag=$(bases_recipe | cut -d ' ' -f 1)
	import "base-$major:$tag" "/images/base-$major.rootfs" / --env "PATH=$path"
	import "builder-$major:$tag" "/images/builder-$major.rootfs" / --env "PATH=/usr/lib/ccache:$path" --env CCACHE_DIR=/ccache
	if [ -n "$new_major" ]; then
		is_current "$root/images/server-$new_major.recipe" "$(new_server_recipe)" || die "the new server is out of date; run \"node.sh prepare\""
		both=$tag-$new_major-$(new_server_recipe | cut -d ' ' -f 1)
		add_new_server "base-$major:$tag" "base-$major:$both"
		add_new_server "builder-$major:$tag" "builder-$major:$both"
		tag=$both
		versions+=(--build-arg "UPGRADE_TO=$new_major")
		[ -z "${ONLY_MAJOR:-}" ] || versions=(--build-arg "PG_MAJOR=$ONLY_MAJOR")
	fi
	mkdir -p "$root/ccache"
	run buildah build --format docker --layers --pull=never --isolation chroot --network host \
		--ulimit "nofile=$(ulimit -Hn)" --ulimit "nproc=$(ulimit -Hu)" --volume /ccache:/ccache \
		"${versions[@]}" --build-arg "BASE=localhost/base-$major:$tag" --build-arg "BUILD_BASE=localhost/builder-$major:$tag" \
		--build-arg "COPT=${COPT:--O0 -g0}" -f packaging/container/Containerfile -t "localhost/$name" /src
	save "$name"
	load "$name"
}

# The operator needs two libraries that the base images lack.  They become a layer of their own.
install_operator_libraries() {
	local new=$state/libraries.part
	rm -rf "$new"
	bootstrap "$suite" "$new" --variant=extract --include=libjansson-dev,libyaml-dev
	(cd "$new" && find usr/include usr/lib \( -name '*jansson*' -o -name '*yaml*' \) -print0 | tar -cf - --null -T -) \
		>"$root/images/operator.rootfs"
	rm -rf "$new"
	recipe install_operator_libraries "$suite" >"$root/images/operator.recipe"
}

operator_image() {	# name, tree
	local name=${1:-quantadb-operator} tag base container
	tag=$(bases_recipe | cut -d ' ' -f 1)
	is_current "$root/images/operator.recipe" "$(recipe install_operator_libraries "$suite")" || install_operator_libraries
	for base in base builder; do
		run buildah inspect -t image "localhost/$base-$major:$tag" >/dev/null 2>&1 || die "run \"node.sh image\" first"
		! run buildah inspect -t image "localhost/operator-$base:$tag" >/dev/null 2>&1 || continue
		container=$(run buildah from --pull=never "localhost/$base-$major:$tag")
		run buildah add -q "$container" /images/operator.rootfs /
		run buildah commit -q --rm "$container" "localhost/operator-$base:$tag"
	done
	HELM=$root/opt/k8s/bin/helm "${2:-$tree}/scripts/operator_image.sh" --context "$root/images/operator"
	run buildah build --format docker --layers --pull=never --isolation chroot --network host \
		--ulimit "nofile=$(ulimit -Hn)" --ulimit "nproc=$(ulimit -Hu)" --volume /ccache:/ccache \
		--build-arg "BASE=localhost/operator-base:$tag" --build-arg "BUILD_BASE=localhost/operator-builder:$tag" \
		-t "localhost/$name" /images/operator
	save "$name"
	load "$name"
}

# ---- starting and stopping ----

up() {	# kind
	local kind=${1:-kubernetes} reason file
	[[ $kind == kubernetes || $kind == docker ]] || die "unrecognized kind of node \"$kind\""
	reason=$(supported "$kind") || die "$reason"
	down
	prepare "$kind"
	SECONDS=0
	echo "$kind" >"$state/kind"
	setsid -f env -i PATH="$PATH" NODE_DIR="$state" DNS_TTL="$dns_ttl" bash "$self" _outer "$kind" </dev/null >"$state/node.log" 2>&1
	await 300 test -e "$root/ready"
	if [ "$kind" = docker ]; then
		await 300 run docker info
	else
		[ -e "$root/images/pause.tar" ] || { import pause /usr/bin/catatonit /pause --entrypoint '["/pause", "-P"]'; save pause; }
		volumes | run kubectl create -f - >/dev/null
		await 300 run kubectl wait --for=condition=Ready node/node --timeout=1s
		await 120 run kubectl get serviceaccount default
		for file in "$root"/images/*.tar; do load "$(basename "$file" .tar)"; done
	fi
	echo "the node is up after $SECONDS s"
}

down() {
	local pid dir
	if pid=$(node_pid); then
		kill -9 "$pid"
		await 120 test ! -e "/proc/$pid"
	fi
	[ ! -e "$state/cgroups" ] || while read -r dir; do
		[ ! -d "$dir" ] || await 60 find "$dir" -depth -type d -delete
	done <"$state/cgroups"
	rm -rf "$state"/{pid,pidns,cgroups} "$root"/{ready,volumes} "$root"/var/lib/{etcd,kubelet,containerd,docker,cni} "$root"/var/log/{pods,containers}
}

case ${1:-} in
prepare | up | down | image | run | supported) "$@" ;;
operator) operator_image "${@:2}" ;;
_outer)
	enter_cgroups
	exec unshare --net --mount --pid --cgroup --ipc --uts --fork --kill-child bash "$self" _inner "$2"
	;;
_inner)
	# /proc is still that of the machine.
	read -r pid _ </proc/self/stat
	echo "$pid" >"$state/pid"
	readlink /proc/self/ns/pid >"$state/pidns"
	confine
	if [ "$2" = docker ]; then daemon dockerd --dns $address; else start_kubernetes; fi
	touch /ready
	exec catatonit -P
	;;
*)
	sed -n '3,/^$/s/^# \?//p' "$self" >&2
	exit 2
	;;
esac
