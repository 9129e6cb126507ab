import { mkdtempDisposableSync, statSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { resolveConfig } from '@heddle/sdk'
import { afterAll, beforeAll, expect, it, onTestFinished } from 'vitest'
import { parse, parseAllDocuments } from 'yaml'
import { command, spawnLocally } from '../cluster/command.ts'
import { helm } from '../support/install.ts'
import { CHART, found, Organization } from './organization.ts'

const root = mkdtempDisposableSync(join(tmpdir(), 'heddle-chart-'))
const buyer = new Organization(root.path, 'Buyer')
const EVERYTHING = 'backup.enabled=true,monitoring.enabled=true,routes.kind=TLSRoute,routes.parentRefs[0].name=edge'
const documents = (text: string) => parseAllDocuments(text).flatMap((each) => each.toJS() ?? [])
const run = (verb: string, settings: string, { folder } = buyer, flags: string[] = []) =>
  command(spawnLocally, helm())([verb, CHART, '-f', join(folder, 'kubernetes/values.yaml'), '--set', settings, ...flags])
const render = async (settings: string) =>
  Object.groupBy(documents(await run('template', settings)), ({ kind }) => kind as string)
const decoded = (files: Record<string, string>) => Object.entries(files).map(([name, text]) => [name, atob(text)] as const)

beforeAll(async () => {
  await buyer.heddle('org init Buyer --host *.buyer.example.com --port 443 --peers 2 --orderers 3 --ca')
  await found([buyer])
  buyer.configure(['stateDb'], {
    use: 'postgres',
    options: { url: 'postgres://heddle@db.example.com/state', password: { env: 'DB_PASSWORD' } },
  })
  await buyer.heddle('deploy kubernetes', { DB_PASSWORD: 'hunter2' })
})
afterAll(() => root.remove())

it('passes the linter, with and without values', async () => {
  expect(await run('lint', EVERYTHING)).toContain('0 chart(s) failed')
  expect(await command(spawnLocally, helm())(['lint', CHART])).toContain('0 chart(s) failed')
})

it('has the version of the packages', async () => {
  const [, version] = (await buyer.heddle('--version')).split(' ')
  expect(parse(await command(spawnLocally, helm())(['show', 'chart', CHART]))).toMatchObject({ version, appVersion: version })
})

it('puts credentials only into the Secrets of the node that needs them', async () => {
  const values = buyer.read('kubernetes/values.yaml')
  expect([values, await run('template', EVERYTHING), decoded(parse(values).public)].join()).not.toMatch(/PRIVATE KEY|hunter2/)
  expect(statSync(join(buyer.folder, 'kubernetes/secrets.yaml')).mode & 0o777).toBe(0o600)
  const credentials = documents(buyer.read('kubernetes/secrets.yaml')).flatMap(({ metadata, data }) =>
    decoded(data).flatMap(([key, text]) => (/PRIVATE KEY|hunter2/.test(text) ? `${metadata.name} ${key}` : [])),
  )
  const keysOf = (node: string) => [`${node}-buyer-msp keystore_key.pem`, `${node}-buyer-tls server.key`]
  expect(credentials).toEqual([
    ...['orderer0', 'orderer1', 'orderer2'].flatMap(keysOf),
    ...['peer0', 'peer1'].flatMap((node) => [...keysOf(node), `${node}-buyer-variables DB_PASSWORD`]),
    'ca-buyer-authority ca_authority.json',
    'ca-buyer-authority tlsca_authority.json',
  ])
})

it('routes each advertised host to the port on which its pods listen', async () => {
  const { TLSRoute, Service, StatefulSet, ConfigMap } = await render(EVERYTHING)
  const { chaincodes: _, ...definition } = parse(ConfigMap![0].data['network.yaml'])
  const { services, authorities } = resolveConfig(definition, { from: 'file', base: import.meta.url })
  const targets = TLSRoute!.flatMap(({ spec }) => {
    const [{ name, port }] = spec.rules[0].backendRefs
    const { selector, ports } = Service!.find(({ metadata }) => metadata.name === name).spec
    const selected = StatefulSet!.filter((set) =>
      Object.entries(selector).every(([label, value]) => set.spec.template.metadata.labels[label] === value),
    )
    return selected.map(
      (set) =>
        `${spec.hostnames[0]} ${set.spec.template.spec.containers[0].args.at(-1)}:${ports.find((each: { port: number }) => each.port === port).targetPort}`,
    )
  })
  const expected = [...services, ...authorities].flatMap((each) =>
    [each.address.host, ...(('aliases' in each && each.aliases) || [])].map((host) => `${host} ${each.name}:${each.listen.port}`),
  )
  expect(targets.sort()).toEqual(expected.sort())
  expect(targets).toContain('gateway.buyer.example.com peer1.buyer:7051')
  const { Ingress } = await render('routes.kind=Ingress,routes.admin=true')
  expect(Ingress).toHaveLength(10)
  expect(Ingress![0].metadata.annotations['nginx.ingress.kubernetes.io/service-upstream']).toBe('true')
})

it.each([
  ['v1', []],
  ['v1', ['v1/TLSRoute', 'v1alpha2/TLSRoute']],
  ['v1alpha2', ['v1', 'v1/Gateway', 'v1alpha2/TLSRoute']],
])('writes TLSRoute %s for a cluster that serves %j', async (expected, served) => {
  const flags = served.map((version) => `--api-versions=gateway.networking.k8s.io/${version}`)
  const route = documents(await run('template', EVERYTHING, buyer, flags)).find(({ kind }) => kind === 'TLSRoute')
  expect(route.apiVersion).toBe(`gateway.networking.k8s.io/${expected}`)
})

it('has the alert rules, a backup of each ledger, and budgets that keep the quorum', async () => {
  const { PrometheusRule, CronJob, PodDisruptionBudget } = await render(EVERYTHING)
  expect(PrometheusRule![0].spec.groups[0].rules).toContainEqual(expect.objectContaining({ alert: 'HeddleCannotCommit' }))
  expect(CronJob).toHaveLength(5)
  expect(PodDisruptionBudget!.map(({ spec }) => spec.minAvailable)).toEqual([2, 1])
})

it('lets neither of two consenters be evicted, and refuses a namespace that the hosts do not name', async () => {
  const pair = new Organization(root.path, 'Pair')
  await pair.heddle('org init Pair --host *.ledger.svc --orderers 2')
  await found([pair])
  await expect(pair.heddle('deploy kubernetes --namespace other')).rejects.toThrow('several namespaces')
  expect(await pair.heddle('deploy kubernetes')).toContain('-n ledger')
  expect(parse(pair.read('kubernetes/values.yaml')).disruptionBudget).toEqual({ orderers: 0 })
  await expect(run('template', 'image=x', pair)).rejects.toThrow('is not in the namespace default')
})

it.each([
  ['storage.size=big', /storage.size/],
  ['pod.resource.cpu=1', /resource/],
  ['nodes.peer0\\.buyer.role=miner', /role/],
  ['backup.schedule=daily', /backup.schedule/],
  ['routes.kind=TLSRoute', /routes.parentRefs/],
  ['network.stateDB.use=level', /stateDB/],
  ['network.limits.pendingBlocks=many', /pendingBlocks/],
  ['network.stateDb.options.sasl.password=hunter2', /sasl.password/],
  ['network.stateDb.options.sasl.token=hunter2', /sasl.token/],
  ['network.stateDb.options.env.DB_PASS=hunter2', /DB_PASS/],
  ['network.stateDb.options.url=postgres://db/state?ssl=1&password=hunter2', /a URL with a password/],
  ['network.storage.folder=/tmp', /network.storage.folder/],
  ['network.stateDb.options.url=postgres://me:2/hunter@db/state', /a URL with a password/],
  ['network.stateDb.options.url=postgres://me@host:$hunter2@db/state', /a URL with a password/],
  ['probes.channels={other}', /probes.channels/],
  ['network.stateDb.options.key=-----BEGIN PRIVATE KEY-----', /network has a private key/],
])('refuses the value %s by its name', async (setting, message) => {
  await expect(run('template', setting).catch((error: Error) => error.message.split('Error:')[1])).resolves.toMatch(message)
})

it.each<[(string | number)[], string, RegExp]>([
  [['stateDb', 'options', 'password'], 'hunter2', /stateDb.options.password has a credential/],
  [['stateDb', 'options', 'url'], 'postgres://heddle:hunter2@db.example.com/state', /stateDb.options.url has a credential/],
  [['stateDb', 'options', 'env', 'DB_PASS'], 'hunter2', /DB_PASS has a credential/],
  [['stateDb', 'options', 'sasl', 'token'], 'hunter2', /sasl.token has a credential/],
  [['nodes', 'peer0.buyer'], '127.0.0.1:7051', /cannot reach peer0.buyer/],
])('the command refuses %s set to %s', async (path, value, message) => {
  const before = buyer.read('network.yaml')
  onTestFinished(() => buyer.write('network.yaml', before))
  buyer.configure(path, value)
  await expect(buyer.heddle('deploy kubernetes')).rejects.toThrow(message)
})

it('accepts the label of a PKCS#11 token', async () => {
  const hsm = 'network.stateDb.options.hsm'
  expect(await run('template', `${hsm}.token=signing-keys,${hsm}.pin.env=PIN`)).toContain('token: signing-keys')
})
