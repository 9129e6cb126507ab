// Validates the projects that `heddle deploy compose` writes with `docker-compose config`, and runs what that prints in Linux namespaces.
// @module-tag extended
import { mkdtempSync, rmSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { fileURLToPath } from 'node:url'
import { beforeAll, it } from 'vitest'
import { Child } from '../../../packages/testkit/src/child.ts'
import { dockerCompose } from '../support/install.ts'
import { isFull } from '../support/settings.ts'
import { imageOf } from './compose-images.ts'
import type { ScenarioName } from './scenarios.ts'

const SCENARIOS = fileURLToPath(new URL('./scenarios.ts', import.meta.url))
const NAMESPACES = ['--net', '--mount', '--pid', '--kill-child', '--mount-proc']

let folder: string
beforeAll(() => {
  if (process.getuid?.() !== 0) throw new Error('these tests create namespaces and switch users: run them as root on Linux')
  // Nothing can be downloaded inside the namespaces.
  dockerCompose()
  for (const image of ['postgres:', ...(isFull ? ['couchdb:', 'apache/kafka:'] : [])]) imageOf({ image })
  folder = mkdtempSync(join(tmpdir(), 'heddle-compose-'))
  return () => rmSync(folder, { recursive: true, force: true, maxRetries: 5 })
})

/** A running process cannot move to new namespaces, so each scenario is a child process. */
function inNamespaces(title: string, scenario: ScenarioName): void {
  it(title, { timeout: 900_000 }, async ({ onTestFinished }) => {
    const child = new Child(scenario, 'unshare', [...NAMESPACES, process.execPath, SCENARIOS, scenario, folder])
    onTestFinished(() => child.kill())
    await child.output()
  })
}

inNamespaces('a development file runs as containers, with PostgreSQL, gossip, a CA and mutual TLS', 'developmentFile')
inNamespaces("two organizations' projects found a channel and endorse together", 'consortium')
if (isFull) inNamespaces('a project with Kafka and CouchDB commits a transaction', 'kafkaCommits')
else inNamespaces('a project with Kafka and CouchDB is valid', 'kafkaIsValid')
