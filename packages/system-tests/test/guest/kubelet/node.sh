# shellcheck shell=bash
# Makes the guest a node of Kubernetes. The logs of its programs go to /host.
grep -q /host/agent.sh /proc/cmdline || { echo 'This script runs only in the guest.'; exit 1; }
address=192.0.2.2
pods=10.244.0.0/24
put() { install -D -m "${2:-644}" /dev/stdin "$1"; }
daemon() { GOGC=400 setsid "$@" &> "/host/$1.log" & }

# A busy guest's clock falls behind the host's, so Helm's new certificates would not be valid yet.
date --set tomorrow
hostname node1
ulimit -n 65536
modprobe --all virtio_net virtio_rng overlay veth br_netfilter nf_conntrack
ip -batch - << END
link set lo up
link set eth0 up
address add $address/24 dev eth0
route add default via 192.0.2.1
END
echo 1 > /proc/sys/net/ipv4/ip_forward
mount --types cgroup2 cgroup /sys/fs/cgroup
mount --make-rshared /
mkdir -p /dev/shm /volumes/{1..30}/lost+found
cp /host/programs/* /usr/local/bin/

# This wrapper of the runtime adds the mounts that replace a base image.
put /usr/local/bin/runtime 755 << 'END'
#!/bin/sh
mounts=
for file in /usr/local/bin/node /usr/bin/env /usr/bin/sleep /usr/bin/tar /lib/x86_64-linux-gnu /lib64; do
  mounts="$mounts{\"source\":\"$file\",\"destination\":\"$file\",\"type\":\"bind\",\"options\":[\"bind\",\"ro\"]},"
done
for word; do
  [ "$flag" != --bundle ] || sed -i "s|\"mounts\":\[|&$mounts|" "$word/config.json"
  flag=$word
done
exec /usr/bin/crun "$@"
END
put /etc/containerd/config.toml << 'END'
version = 2
[plugins.'io.containerd.grpc.v1.cri']
cni = { bin_dir = '/usr/lib/cni' }
disable_apparmor = true
sandbox_image = 'registry.example/sandbox:1'
[plugins.'io.containerd.grpc.v1.cri'.containerd.runtimes.runc]
options = { BinaryName = '/usr/local/bin/runtime' }
runtime_type = 'io.containerd.runc.v2'
END
put /etc/cni/net.d/bridge.conf << END
{
  "name": "bridge", "type": "bridge", "cniVersion": "1.0.0",
  "hairpinMode": true, "isDefaultGateway": true,
  "ipam": { "type": "host-local", "ranges": [[{ "subnet": "$pods" }]] }
}
END
daemon containerd
until [ -S /run/containerd/containerd.sock ]; do sleep 0.5; done
ctr --namespace k8s.io images import /host/images.tar

# Only the test's network namespace reaches the kubelet, so it asks for no credentials.
daemon kubelet --kubeconfig /host/kubeconfig --node-ip $address --cluster-dns $address --cluster-domain cluster.local \
  --housekeeping-interval 55s --local-storage-capacity-isolation=false
daemon kube-proxy --kubeconfig /host/kubeconfig --cluster-cidr $pods
# The cache has kubeadm's 30 seconds, for which a restarted pod's name leads to its old address.
put /etc/coredns << 'END'
. {
  template ANY ANY {
    rcode NXDOMAIN
  }
}
cluster.local in-addr.arpa {
  cache 30
  kubernetes {
    ttl 30
    kubeconfig /host/kubeconfig local
  }
}
END
daemon coredns -conf /etc/coredns
