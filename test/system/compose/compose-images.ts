// Substitutes for the images of a Compose project. Each starts the real program from the variables that the image documents.

import { dirname } from 'node:path'
import { kafkaClassPath } from '../kafka/kafka-jars.ts'
import { couchDbRelease, postgresPrograms } from '../support/install.ts'

export interface Image {
  readonly command: readonly string[]
  /** The line that says that it runs. Undefined for a task that ends. */
  readonly readyLine: RegExp | undefined
  /** The folders of this machine that it needs, besides those of the system. */
  readonly folders: readonly string[]
  /** Additions to PATH. */
  readonly path: readonly string[]
}

const shell = (script: string, ...args: string[]): string[] => ['sh', '-ec', script, 'sh', ...args]

/** Returns the substitute for a service's image, and installs its program if necessary. */
export function imageOf({ image, command }: { readonly image: string; readonly command?: readonly string[] | null }): Image {
  if (image.startsWith('postgres:')) {
    const programs = postgresPrograms()
    const script = `cd /var/lib/postgresql/data
      echo "$POSTGRES_PASSWORD" >/tmp/password
      initdb -D db -N -E UTF8 --no-locale -A scram-sha-256 -U "$POSTGRES_USER" --pwfile /tmp/password
      echo 'host all all all scram-sha-256' >>db/pg_hba.conf
      options='-D db -c dynamic_shared_memory_type=mmap -c unix_socket_directories='
      echo "CREATE DATABASE $POSTGRES_DB" | postgres --single $options postgres
      exec postgres $options -h 0.0.0.0`
    return { command: shell(script), readyLine: /ready to accept connections/, folders: [dirname(programs)], path: [programs] }
  }
  if (image.startsWith('couchdb:')) {
    const release = couchDbRelease()
    const prefix = dirname(dirname(release))
    const script = `data=/opt/couchdb/data
      printf '%s\\n' '[couchdb]' "database_dir = $data" "view_index_dir = $data" '[chttpd]' 'bind_address = any' \\
        '[admins]' "$COUCHDB_USER = $COUCHDB_PASSWORD" >/tmp/local.ini
      echo '+Bd -noinput +S 1 +sbwt none +sbwtdcpu none +sbwtdio none' >/tmp/vm.args
      HOME=/tmp COUCHDB_ARGS_FILE=/tmp/vm.args COUCHDB_INI_FILES="$1/etc/default.ini /tmp/local.ini" exec "$1/bin/couchdb"`
    return { command: shell(script, release), readyLine: /Apache CouchDB has started/, folders: [prefix], path: [] }
  }
  if (image.startsWith('apache/kafka:')) {
    const classPath = kafkaClassPath(console.error)
    const script = `env | sed -n 's/^KAFKA_//p' | while IFS== read -r name value; do
        echo "$(echo "$name" | tr A-Z_ a-z.)=$value"
      done >/tmp/server.properties
      java='java -Xmx256m -XX:+UseSerialGC -XX:TieredStopAtLevel=1'
      $java -cp "$1" kafka.tools.StorageTool format -t aGVkZGxlLWNvbXBvc2UtMQ -c /tmp/server.properties
      exec $java -cp "$1" kafka.Kafka /tmp/server.properties`
    return {
      command: shell(script, classPath),
      readyLine: /Kafka Server started/,
      folders: [dirname(classPath.split(':')[0]!)],
      path: [],
    }
  }
  const readyLine = command![0] === 'node' ? / is up / : undefined
  return { command: ['node', '/opt/heddle/packages/cli/bin/heddle.js', ...command!], readyLine, folders: [], path: [] }
}
