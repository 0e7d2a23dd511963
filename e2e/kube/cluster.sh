#!/usr/bin/env bash
# cluster.sh DIR: runs a Kubernetes of three nodes, and MinIO, until standard input ends. cluster_test.go writes their
# certificates and settings into DIR first.
#
# The control plane has its own cgroups and its own mount, PID, network, UTS and IPC namespaces, and so has each node
# within those. They have no route out and cannot change the machine's kernel settings, and their processes and mounts
# end with the control plane.
set -euo pipefail
self=$(realpath "$0")
cd "$1"
dir=$PWD
nodes=(1 2 3) # node N has the address 10.88.0.1N, and its pods have 10.89.N.0/24
address=10.88.0.1
services=10.96.0.0/16

# Prints the controllers, the mount point and this process's cgroup for each cgroup v1 hierarchy.
hierarchies() {
	local controllers path mount
	while IFS=: read -r _ controllers path; do
		[ -n "$controllers" ] || continue
		mount=$(findmnt -rnf -t cgroup -O "$controllers" -o TARGET) || continue
		echo "$controllers $mount $mount$path"
	done </proc/self/cgroup
}

# isolate NAME ARG... runs this script with the arguments in new namespaces. Its cgroups are made below the caller's,
# whose limits therefore still apply.
isolate() {
	local name=$1 controllers parent file
	shift
	while read -r controllers _ parent; do
		mkdir "$parent/$name"
		if [ "$controllers" = cpuset ]; then
			for file in cpus mems; do cat "$parent/cpuset.$file" >"$parent/$name/cpuset.$file"; done
		elif [[ ,$controllers, = *,cpu,* ]]; then
			echo 6144 >"$parent/$name/cpu.shares" # by default all its processes together would weigh as much as one
		fi
	done < <(hierarchies)
	(
		while read -r _ _ parent; do echo $BASHPID >"$parent/$name/cgroup.procs"; done <<<"$(hierarchies)"
		exec unshare --cgroup --mount --propagation private --net --uts --ipc --pid --kill-child "$self" "$dir" "$@"
	)
}

supervise() {
	local name=spokefs-kube-$$ parent attempt
	hierarchies >hierarchies
	isolate $name control || echo "the cluster ended with status $?" >&2
	while read -r _ _ parent; do
		for attempt in {1..100}; do
			find "$parent/$name" -depth -type d -delete && break
			((attempt < 100)) && sleep 0.3 || exit 1
		done
	done <hierarchies
}

private_files() {
	local controllers mount setting
	mount -t proc proc /proc
	umount --recursive /sys
	mount -t sysfs sysfs /sys
	mount -o remount,bind,ro /sys
	mount -t tmpfs cgroups /sys/fs/cgroup
	while read -r controllers mount _; do
		mkdir -p "$mount" && mount -t cgroup -o "$controllers" cgroup "$mount"
	done <"$dir/hierarchies"
	mount -t tmpfs -o mode=755 run /run
	mkdir -p var/{lib,log} && mount --bind var/lib /var/lib && mount --bind var/log /var/log

	# Only the network's settings belong to a namespace. The kubelet demands some others, and is shown files instead.
	mount --bind /proc/sys /proc/sys
	mount --bind /proc/sys/net /proc/sys/net
	mount -o remount,bind,ro /proc/sys
	for setting in kernel.panic=10 kernel.panic_on_oops=1 kernel.keys.root_maxbytes=25000000 kernel.keys.root_maxkeys=1000000 \
		vm.overcommit_memory=1 vm.panic_on_oom=0; do
		echo "${setting#*=}" >"/run/$setting"
		mount --bind "/run/$setting" "/proc/sys/$(tr . / <<<"${setting%=*}")"
	done
	mount --make-rshared / # for Bidirectional mounts; the peer groups are new, so nothing reaches the machine
}

start() { "$@" </dev/null >"log/${1##*/}" 2>&1 & }

# route_to_pods [OWN] adds routes to the pods of all nodes but OWN.
route_to_pods() {
	local n
	for n in "${nodes[@]}"; do
		[ "$n" = "${1:-}" ] || ip route add "10.89.$n.0/24" via "10.88.0.1$n"
	done
}

# add_node N starts a node, and connects it to the bridge.
add_node() {
	mkdir -p "node$1/log"
	isolate "node$1" node "$1" </dev/null >"node$1/log/cluster.sh" 2>&1 &
	until [ -s "node$1/pid" ]; do
		kill -0 $! || return
		sleep 0.1
	done
	ip link add name "node$1" master lan up type veth peer name eth0 netns "$(<"node$1/pid")"
}

run_node() {
	local pid own=10.88.0.1$1 score
	cd "node$1"
	read -r pid _ </proc/self/stat # as the control plane numbers it
	private_files
	hostname "node$1"
	echo "$pid" >pid
	until ip link show eth0 >/dev/null 2>&1; do sleep 0.1; done
	ip -batch - <<-END
		link set lo up
		link set eth0 up
		address add $own/24 dev eth0
		route add $services dev eth0
		link add name pods address 02:00:00:00:01:0$1 up type bridge
	END
	route_to_pods "$1"
	echo 1 >/proc/sys/net/ipv4/ip_forward
	mkdir /run/networks
	cat >/run/networks/pods.conflist <<-END
		{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "bridge": "pods", "hairpinMode": true,
		  "isDefaultGateway": true, "ipam": {"type": "host-local", "subnet": "10.89.$1.0/24"}}]}
	END
	start containerd --config "$dir/containerd.toml"
	until [ -e "$dir/ready" ]; do sleep 1; done
	score=$(</proc/self/oom_score_adj)
	start kubelet --kubeconfig="$dir/node$1.kubeconfig" --config="$dir/kubelet.yaml" --node-ip="$own" --oom-score-adj="$score"
	start kube-proxy --kubeconfig="$dir/admin.kubeconfig" --cluster-cidr=10.89.0.0/16 --conntrack-max-per-core=0 --oom-score-adj="$score"
	wait
}

run_control_plane() {
	local pid n filter=/proc/sys/net/bridge/bridge-nf-call-iptables
	read -r pid _ </proc/self/stat # as the machine numbers it, since /proc is still the machine's
	private_files
	hostname control
	ip -batch - <<-END
		link set lo up
		link add name lan address 02:00:00:00:00:01 up type bridge
		address add $address/24 dev lan
	END
	[ ! -e $filter ] || echo 0 >$filter
	route_to_pods
	mkdir -p log minio/packs
	for n in "${nodes[@]}"; do add_node "$n"; done
	echo "$pid"
	MINIO_BROWSER=off MINIO_UPDATE=off start "$SPOKEFS_MINIO" server --address $address:9000 minio
	start etcd --logger=zap --data-dir=/run/etcd
	start kube-apiserver --advertise-address=$address --service-cluster-ip-range=$services --etcd-servers=http://127.0.0.1:2379 \
		--tls-cert-file=cert.pem --tls-private-key-file=key.pem --token-auth-file=tokens.csv --authorization-mode=Node,RBAC \
		--service-account-issuer=https://kubernetes.default.svc --service-account-key-file=key.pem \
		--service-account-signing-key-file=key.pem --allow-privileged \
		--kubelet-client-certificate=cert.pem --kubelet-client-key=key.pem --kubelet-preferred-address-types=InternalIP \
		--admission-control-config-file=admission.yaml
	until kubectl get --raw /readyz >/dev/null 2>&1; do
		! read -rt 0 || return 0 # the input has ended
		sleep 1
	done
	if [ -n "$SPOKEFS_CSI_SIDECARS" ]; then
		kubectl create -f "$SPOKEFS_CSI_SIDECARS/crds" >log/crds
		start "$SPOKEFS_CSI_SIDECARS/snapshot-controller" --kubeconfig=admin.kubeconfig
	fi
	# On a busy machine a node may be late with its report.
	start kube-controller-manager --kubeconfig=admin.kubeconfig --secure-port=0 --leader-elect=false --root-ca-file=cert.pem \
		--service-account-private-key-file=key.pem --flex-volume-plugin-dir=/run/flex --node-monitor-grace-period=5m
	start kube-scheduler --kubeconfig=admin.kubeconfig --secure-port=0 --leader-elect=false
	start coredns -conf Corefile
	touch ready
	cat >/dev/null
}

case ${2:-}/$$ in
control/1) run_control_plane ;;
node/1) run_node "$3" ;;
*) supervise ;;
esac
