import { mkdirSync } from 'node:fs'
import { join } from 'node:path'
import { exec } from '../../../scripts/image/engines.ts'
import { cachedInstallation, unpackDebianPackages } from '../support/install.ts'
import type { DockerEngine } from './docker-engine.ts'

/** Stands in for Node's image. Its command sleeps, so it also holds the namespaces of each pod, as Kubernetes' `pause` image does. */
export const BASE_IMAGE = `localhost/heddle-base:node-${process.versions.node}`

/** With `--foreign`, debootstrap only unpacks the packages. It then creates no users, and may make `proc` a link to the machine's. */
const BOOTSTRAP = `cd "$1"
  umask 022
  DEBOOTSTRAP_DIR="$2/usr/share/debootstrap" "$2/usr/sbin/debootstrap" --foreign --variant=minbase bookworm root
  cd root
  if [ -L proc ]; then rm proc; fi
  mkdir -p proc usr/local/bin usr/local/lib/node_modules
  printf 'root:x:0:0::/root:/bin/sh\\nnode:x:1000:1000::/home/node:/bin/sh\\n' >etc/passwd
  printf 'root:x:0:\\nnode:x:1000:\\n' >etc/group
  install -d -o 1000 -g 1000 home/node
  cp "$3" usr/local/bin/node
  cp -rL "$(dirname "$(realpath "\${npm_execpath:-$(command -v npm)}")")/.." usr/local/lib/node_modules/npm
  ln -s ../lib/node_modules/npm/bin/npm-cli.js usr/local/bin/npm
  tar -cf ../root.tar --one-file-system --exclude=./var/cache/apt --exclude=./var/lib/apt --exclude=./usr/share/locale .`

/** Gives an engine the base image: a minimal Debian 12 with the Node of this process, and npm. */
export async function importBaseImage({ docker }: DockerEngine): Promise<void> {
  const folder = cachedInstallation(`base-image-${process.versions.node}`, (prefix) => {
    process.stderr.write(`creating a base image with debootstrap in ${prefix}\n`)
    mkdirSync(prefix)
    // Whatever debootstrap mounts or starts ends with these namespaces, and they end with this process.
    const confined = ['--pdeathsig=KILL', 'unshare', '--mount', '--pid', '--kill-child', '--mount-proc']
    exec('setpriv', [...confined, 'sh', '-ec', BOOTSTRAP, 'sh', prefix, unpackDebianPackages('debootstrap'), process.execPath])
    exec('rm', ['-rf', '--one-file-system', join(prefix, 'root')])
  })
  const settings = ['ENV PATH=/usr/local/bin:/usr/sbin:/usr/bin:/sbin:/bin', 'CMD ["sleep", "infinity"]']
  await docker('import', ...settings.map((setting) => `--change=${setting}`), join(folder, 'root.tar'), BASE_IMAGE)
}
