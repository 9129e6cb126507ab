import { spawnSync } from 'node:child_process'
import { existsSync, mkdirSync, readdirSync, readFileSync, renameSync, rmSync, writeFileSync } from 'node:fs'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { installOnce } from '../support/install.ts'

const POM = fileURLToPath(new URL('./pom.xml', import.meta.url))
const CACHE = fileURLToPath(new URL('../../../.cache/kafka', import.meta.url))
const STAMP = 'pom.xml'

/** Reports a missing prerequisite for running a broker. Its message is shown to the user. */
class KafkaUnavailableError extends Error {}

/**
 * Returns Apache Kafka's class path, and downloads the jars through Maven unless they are cached.
 *
 * @throws KafkaUnavailableError if Java or Maven is missing
 */
export function kafkaClassPath(log: (line: string) => void): string {
  const java = spawnSync('java', ['-version'], { encoding: 'utf8' })
  const version = Number(/version "(\d+)/.exec(java.stderr ?? '')?.[1] ?? 0)
  if (java.error !== undefined || version < 17) {
    throw new KafkaUnavailableError(
      `Kafka requires Java 17 or later (found ${version === 0 ? 'none' : version}): install openjdk-17-jre-headless`,
    )
  }
  const jars = join(CACHE, 'jars')
  const pom = readFileSync(POM, 'utf8')
  mkdirSync(CACHE, { recursive: true })
  const isCurrent = () => existsSync(join(jars, STAMP)) && readFileSync(join(jars, STAMP), 'utf8') === pom
  installOnce(jars, isCurrent, () => download(jars, pom, log))
  return readdirSync(jars)
    .filter((name) => name.endsWith('.jar'))
    .map((name) => join(jars, name))
    .join(':')
}

function download(jars: string, pom: string, log: (line: string) => void): void {
  if (spawnSync('mvn', ['-v']).status !== 0) throw new KafkaUnavailableError('Maven is required to download Kafka: install maven')
  log('downloading Apache Kafka through Maven')
  // Download to a temporary folder, so that an interrupted download is never used.
  const temporary = `${jars}.${process.pid}`
  rmSync(temporary, { recursive: true, force: true })
  mkdirSync(temporary, { recursive: true })
  const args = ['-q', '-B', '-f', POM, 'dependency:copy-dependencies', `-DoutputDirectory=${temporary}`]
  const { status, stdout, stderr } = spawnSync('mvn', args, { encoding: 'utf8' })
  if (status !== 0)
    throw new KafkaUnavailableError(`Maven could not fetch Apache Kafka: ${`${stdout}${stderr}`.trim().split('\n')[0] ?? ''}`)
  writeFileSync(join(temporary, STAMP), pom)
  rmSync(jars, { recursive: true, force: true })
  renameSync(temporary, jars)
}
