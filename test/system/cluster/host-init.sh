# `host-init.sh FOLDER` is process 1 of an isolated host. It hides everything of the machine that an engine or a kubelet would change.
# It accepts commands only if every step has succeeded.
set -eu
[ $$ = 1 ] || { echo 'host-init.sh must be started by host-supervisor.sh' >&2; exit 1; }
cd "$1"

mount -t sysfs sysfs /sys
mount -t cgroup2 cgroup2 /sys/fs/cgroup
mount -t tmpfs -o mode=755 tmpfs /run
for path in /etc /opt /usr/libexec; do
  mkdir -p "upper$path" "work$path"
  mount -t overlay -o "lowerdir=$path,upperdir=$PWD/upper$path,workdir=$PWD/work$path" overlay "$path"
done
for path in /var/lib /var/log; do
  mkdir -p ".$path"
  mount --bind ".$path" "$path"
done
mount --make-rshared /

# Only the settings in net belong to a namespace. Kubelet insists on three others, so it sees files with the values that it wants.
mount --bind /proc/sys /proc/sys
mount --bind /proc/sys/net /proc/sys/net
mount -o remount,bind,ro /proc/sys
[ ! -w /proc/sys/kernel/panic ] || { echo '/proc/sys is still writable' >&2; exit 1; }
for setting in vm/overcommit_memory=1 kernel/panic=10 kernel/panic_on_oops=1; do
  file=$(mktemp -p /run)
  echo "${setting#*=}" >"$file"
  mount --bind "$file" "/proc/sys/${setting%=*}"
done

# The bridge leads nowhere, but packets to a Service need a route before the firewall can redirect them.
ip link set lo up
ip link add uplink type bridge
ip address add "$HOST_ADDRESS/24" dev uplink
ip link set uplink up
ip route add default dev uplink
echo 1 >/proc/sys/net/ipv4/ip_forward

echo "nameserver $HOST_ADDRESS" >resolv.conf
cp --remove-destination resolv.conf /etc/resolv.conf
# Debian creates these links when it installs the package.
programs=$(command -v xtables-nft-multi)
mkdir /run/bin
for name in ip{,6}tables{,-save,-restore}; do ln -s "$programs" "/run/bin/$name"; done
export PATH=/run/bin:$PATH

echo isolated
# The input ends with the test process, and the kernel then kills every process in the namespace.
exec bash -s
