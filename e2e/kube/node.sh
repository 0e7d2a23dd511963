#!/usr/bin/env bash
# node.sh DIR: runs a one-node Kubernetes and MinIO until standard input ends. cluster_test.go writes their
# certificates and settings into DIR first.
#
# The node has its own cgroups and its own mount, PID, network, UTS and IPC namespaces. It has no route out and cannot
# change the machine's kernel settings, and its processes and mounts end with it.
set -euo pipefail
self=$(realpath "$0")
cd "$1"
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

# The cgroups are made below the caller's, whose limits therefore still apply.
supervise() {
	local name=spokefs-kube-$$ controllers parent attempt
	hierarchies >hierarchies
	while read -r controllers _ parent; do
		mkdir "$parent/$name"
		if [ "$controllers" = cpuset ]; then
			for file in cpus mems; do cat "$parent/cpuset.$file" >"$parent/$name/cpuset.$file"; done
		fi
	done <hierarchies
	(
		while read -r _ _ parent; do echo $BASHPID >"$parent/$name/cgroup.procs"; done <hierarchies
		exec unshare --cgroup --mount --propagation private --net --uts --ipc --pid --kill-child "$self" "$PWD" inside
	) || echo "the node ended with status $?" >&2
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
	done <hierarchies
	mount -t tmpfs -o mode=755 run /run
	mkdir -p var/{lib,log} && mount --bind var/lib /var/lib && mount --bind var/log /var/log

	# Only the network's settings belong to the node. The kubelet demands some others, and is shown files instead.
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

private_network() {
	hostname node
	ip -batch - <<-END
		link set lo up
		link add name pods address 02:00:00:00:00:01 up type bridge
		address add $address/24 dev pods
		route add $services dev pods
	END
	echo 1 >/proc/sys/net/ipv4/ip_forward
}

start() { "$@" </dev/null >"log/${1##*/}" 2>&1 & }

run_node() {
	local pid
	read -r pid _ </proc/self/stat # as the machine numbers it, since /proc is still the machine's
	private_files
	private_network
	mkdir -p log minio/packs
	echo "$pid"
	MINIO_BROWSER=off MINIO_UPDATE=off start "$SPOKEFS_MINIO" server --address $address:9000 minio
	start containerd --config containerd.toml
	start etcd --logger=zap --data-dir=/run/etcd
	start kube-apiserver --advertise-address=$address --service-cluster-ip-range=$services --etcd-servers=http://127.0.0.1:2379 \
		--tls-cert-file=cert.pem --tls-private-key-file=key.pem --token-auth-file=tokens.csv --authorization-mode=Node,RBAC \
		--service-account-issuer=https://kubernetes.default.svc --service-account-key-file=key.pem --service-account-signing-key-file=key.pem \
		--kubelet-client-certificate=cert.pem --kubelet-client-key=key.pem --kubelet-preferred-address-types=InternalIP --allow-privileged
	until kubectl get --raw /readyz >/dev/null 2>&1; do
		! read -rt 0 || return 0 # the input has ended
		sleep 1
	done
	start kube-controller-manager --kubeconfig=admin.kubeconfig --secure-port=0 --leader-elect=false --root-ca-file=cert.pem \
		--service-account-private-key-file=key.pem --flex-volume-plugin-dir=/run/flex
	start kube-scheduler --kubeconfig=admin.kubeconfig --secure-port=0 --leader-elect=false
	start kube-proxy --kubeconfig=admin.kubeconfig --cluster-cidr=10.88.0.0/24 --conntrack-max-per-core=0 --oom-score-adj="$(</proc/self/oom_score_adj)"
	start coredns -conf Corefile
	start kubelet --kubeconfig=kubelet.kubeconfig --config=kubelet.yaml --node-ip=$address --oom-score-adj="$(</proc/self/oom_score_adj)"
	cat >/dev/null
}

if [ "${2:-}" = inside ] && (($$ == 1)); then run_node; else supervise; fi
