# `host-supervisor.sh FOLDER CGROUP` runs host-init.sh in new namespaces, and removes what it leaves. It stays outside, so that it can
# clean up after a test process that was killed.
set -u
folder=$1 cgroup=$2

mkdir "$cgroup" || { rmdir "$folder"; exit 1; }
(
  echo 0 >"$cgroup/cgroup.procs" &&
    exec unshare --net --mount --cgroup --pid --uts --ipc --fork --kill-child --mount-proc --propagation private \
      bash "$(dirname "$0")/host-init.sh" "$folder"
)

set -e
# Clients are in the cgroup, but not in the PID namespace that has just ended.
echo 1 >"$cgroup/cgroup.kill"
while grep -q 'populated 1' "$cgroup/cgroup.events"; do sleep 0.1; done
find "$cgroup" -depth -type d -delete

if grep -F "/$(basename "$folder")" /proc/self/mounts >&2; then
  echo "$folder was not removed, because it has mounts" >&2
  exit 1
fi
[ "${HEDDLE_TEST_KEEP:-}" = 1 ] || rm -rf --one-file-system "$folder"
