import { randomBytes } from 'node:crypto'
import { mkdtempDisposableSync } from 'node:fs'
import { tmpdir } from 'node:os'
import { join } from 'node:path'
import { afterAll, beforeAll, describe, expect } from 'vitest'
import { RemoteLoad } from '../kubernetes/load.ts'
import { CHART, found, Organization } from '../kubernetes/organization.ts'
import { sequence } from '../support/sequence.ts'
import { type Cluster, openCluster } from './cluster.ts'

/** Certificates that are issued with this clock are due for renewal. */
const LAST_YEAR = { NODE_OPTIONS: '--import=data:text/javascript,const{now}=Date;Date.now=()=>now()-300*864e5' }
const SLOWLY = { interval: 1_000, timeout: 400_000 }

/** An organization with a namespace and a release of the chart. */
class Member extends Organization {
  readonly namespace = `${this.name.toLowerCase()}-${randomBytes(3).toString('hex')}`
  private readonly cluster: Cluster

  constructor(root: string, name: string, cluster: Cluster) {
    super(root, name, cluster.spawn)
    this.cluster = cluster
  }

  host(service: string): string {
    return `${service}.${this.namespace}.svc`
  }

  kubectl(command: string, ...more: string[]): Promise<string> {
    return this.cluster.kubectl(['-n', this.namespace, ...command.split(' '), ...more])
  }

  async applySecrets(image = this.cluster.images.current, env: NodeJS.ProcessEnv = LAST_YEAR): Promise<void> {
    await this.heddle(`deploy kubernetes --image ${image}`, env)
    await this.kubectl('apply --server-side -f', join(this.folder, 'kubernetes/secrets.yaml'))
  }

  async install(...settings: string[]): Promise<void> {
    const all = ['backup.enabled=true', 'backup.schedule=@yearly', 'backup.storage.size=1Gi', 'storage.size=1Gi', ...settings]
    const values = join(this.folder, 'kubernetes/values.yaml')
    await this.cluster.helm([
      'upgrade',
      '--install',
      'heddle',
      CHART,
      '-n',
      this.namespace,
      '-f',
      values,
      '--timeout=10m',
      `--set=${all}`,
    ])
  }

  /** Returns one field of each node's pod. */
  async ofPods(field: string): Promise<string[]> {
    return (await this.kubectl('get pods -l app.kubernetes.io/name=heddle --no-headers', `-o=custom-columns=:${field}`))
      .split('\n')
      .filter(Boolean)
  }

  async ready(pods: number): Promise<void> {
    await expect.poll(() => this.ofPods('.status.containerStatuses[0].ready'), SLOWLY).toEqual(Array(pods).fill('true'))
  }

  async logged(node: string, pattern: RegExp): Promise<void> {
    await expect.poll(() => this.kubectl(`logs ${node}-0`), SLOWLY).toMatch(pattern)
  }
}

describe('two organizations in namespaces of their own, under load', () => {
  const step = sequence()
  const root = mkdtempDisposableSync(join(tmpdir(), 'heddle-chart-'))
  const load = new RemoteLoad()
  let cluster: Cluster
  let members: Member[] = []
  let [buyer, seller] = members as [Member, Member]
  const BUYER_NODES = ['orderer0-buyer', 'orderer1-buyer', 'peer0-buyer', 'peer1-buyer']

  afterAll(async () => {
    load[Symbol.dispose]()
    if (process.env.HEDDLE_TEST_KEEP) return
    for (const each of members) await each.kubectl(`delete namespace ${each.namespace} --wait=false --ignore-not-found`)
    await cluster?.close()
    root.remove()
  })

  beforeAll(async () => {
    cluster = await openCluster()
  }, 3_600_000)

  step('install release 0.4 at the restricted security level, and found a channel', async () => {
    members = [buyer, seller] = [new Member(root.path, 'Buyer', cluster), new Member(root.path, 'Seller', cluster)]
    for (const [member, count] of [
      [buyer, 2],
      [seller, 1],
    ] as const) {
      await member.kubectl(`create namespace ${member.namespace}`)
      await member.kubectl(`label namespace ${member.namespace} pod-security.kubernetes.io/enforce=restricted`)
      // Each listener has its own port at first.
      const hosts = ['orderer0', 'peer0', 'orderer1', 'peer1']
        .slice(0, 2 * count)
        .map((label) => `--host ${label}=${member.host(label)}`)
      await member.heddle(`org init ${member.name} --peers ${count} --orderers ${count} ${hosts.join(' ')}`, LAST_YEAR)
      member.configure(['log'], { level: 'info' })
    }
    await found(members)
    await Promise.all(members.map((each) => each.applySecrets(cluster.images.previous).then(() => each.install())))
    await Promise.all([buyer.ready(4), seller.ready(2)])
    for (const each of members) await each.heddle('chaincode deploy')
    await load.connect(seller, `${seller.host('peer0')}:7054`)
  })

  step('upgrade one after the other, while Buyer adds a CA and one address for its peers', async () => {
    buyer.configure(['organizations', 0, 'ca'], `${buyer.host('ca')}:7054`)
    for (const label of ['peer0', 'peer1'])
      buyer.configure(['services', `${label}.buyer`], { address: `${buyer.host(label)}:443`, aliases: [buyer.host('gateway')] })
    const first = await load.unaffectedBy(() => buyer.applySecrets().then(() => buyer.install()))
    await load.connect(buyer, `${buyer.host('gateway')}:443`)
    const second = await load.unaffectedBy(() => seller.applySecrets().then(() => seller.install()))
    for (const each of members)
      expect(new Set(await each.ofPods('.spec.containers[0].image'))).toEqual(new Set([cluster.images.current]))
    return `${first}; ${second}`
  })

  step('renew their certificates onto their volumes', () =>
    load.unaffectedBy(async () => {
      for (const node of BUYER_NODES)
        for (const kind of ['member', 'tls']) await buyer.logged(node, new RegExp(`"kind":"${kind}".*a certificate was renewed`))
    }),
  )

  step('lose each pod in turn, which returns with its renewed certificates and without a warning', () =>
    load.unaffectedBy(async () => {
      for (const node of ['ca-buyer', ...BUYER_NODES]) {
        await buyer.kubectl(`delete pod ${node}-0`)
        await buyer.ready(5)
        expect(await buyer.kubectl(`logs ${node}-0`)).not.toMatch(/"level":"(warn|error)"|was renewed/)
      }
    }),
  )

  step('let only one orderer be evicted', () =>
    load.unaffectedBy(async () => {
      const evict = (name: string) =>
        cluster
          .kubectl(
            ['create', `--raw=/api/v1/namespaces/${buyer.namespace}/pods/${name}/eviction`, '-f', '-'],
            JSON.stringify({ apiVersion: 'policy/v1', kind: 'Eviction', metadata: { name } }),
          )
          .then(() => name, String)
      const results = await Promise.all(['orderer0-buyer-0', 'orderer1-buyer-0'].map(evict))
      const evicted = results.filter((each) => !each.includes('disruption budget'))
      expect(evicted).toHaveLength(1)
      await buyer.kubectl(`delete pod ${evicted[0]} --ignore-not-found`)
      await buyer.ready(5)
    }),
  )

  step('load replaced Secrets without a restart', () =>
    load.unaffectedBy(async () => {
      await seller.applySecrets(undefined, {})
      for (const node of ['orderer0-seller', 'peer0-seller'])
        for (const kind of ['member', 'tls'])
          await seller.logged(node, new RegExp(`"kind":"${kind}".*a replaced certificate was loaded`))
      await seller.heddle('submit store put reloaded')
    }),
  )

  step('roll out a channel that has no quorum yet, without disturbing the other', () =>
    load.unaffectedBy(async () => {
      for (const each of members) await each.heddle(`org export -o ../${each.name}.json`)
      await buyer.heddle('channel found second ../Buyer.json ../Seller.json --ordering raft -o ../second.block')
      for (const each of members) {
        each.configure(['chaincodes', 'store', 'channels'], ['main'])
        await each.heddle('channel join ../second.block')
        await each.applySecrets()
        await each.install()
      }
    }),
  )

  step('restore a peer and an orderer from scheduled backups onto new volumes', () =>
    load.unaffectedBy(async () => {
      const nodes = ['peer1-buyer', 'orderer1-buyer']
      for (const node of nodes) await buyer.kubectl(`create job ${node} --from=cronjob/backup-${node}`)
      for (const node of nodes)
        await expect.poll(() => buyer.kubectl(`exec ${node}-0 -- ls /backups`), SLOWLY).toMatch(/Z\.tar$/m)
      const stopped = nodes.map((node) => `nodes.${node.replace('-', '\\.')}.stopped=true`)
      await buyer.install(...stopped)
      const restart = buyer.install(
        ...stopped,
        'nodes.orderer0\\.buyer.pod.annotations.restarted=now',
        'rollout.timeoutSeconds=3',
      )
      await expect(restart).rejects.toThrow('rollout')
      expect(await buyer.kubectl('logs job/heddle-rollout')).toMatch(
        /^(waiting: .*\n)+the rollout has stopped.*orderer1-buyer is not ready/,
      )
      for (const node of nodes) {
        await buyer.kubectl(`delete pvc/data-${node}-0 pod/${node}-0`)
        await expect.poll(() => buyer.kubectl(`exec ${node}-0 -- true`), SLOWLY).toBe('')
        await buyer.kubectl(`exec ${node}-0 -- sh -c`, 'heddle restore /backups/*.tar')
      }
      // The second channel has only its genesis block, and nodes that are all empty prove nothing to a restored orderer.
      await buyer.kubectl(
        'exec orderer1-buyer-0 -- heddle channel recover --channel second --node orderer1.buyer --peer-height 1 --yes',
      )
      await buyer.install()
      await buyer.ready(5)
    }),
  )

  step('have every committed transaction, and agree', async () => {
    await load.stop()
    for (const peer of ['peer0.buyer', 'peer1.buyer']) await load.expectAt(buyer, peer)
    await load.expectAt(seller, 'peer0.seller')
    expect(await seller.heddle('status')).toMatch(/^nodes agree: yes$/m)
    return `${load}`
  })

  step("keep their volumes when the chart is uninstalled, and refuse another node's", async () => {
    const claims = await seller.kubectl('get pvc -o name')
    const { spec } = JSON.parse(await seller.kubectl('get pod peer0-seller-0 -o json'))
    await cluster.helm(['uninstall', 'heddle', '-n', seller.namespace, '--wait', '--cascade=foreground'])
    expect(await seller.kubectl('get pvc -o name')).toBe(claims)
    await seller.install('nodes.orderer0\\.seller.keys.msp.secret=peer0-seller-msp')
    await seller.logged('orderer0-seller', /has the certificate of peer0.seller/)
    const pod = JSON.stringify({ apiVersion: 'v1', kind: 'Pod', metadata: { name: 'mistake-0' }, spec })
    await cluster.kubectl(['-n', seller.namespace, 'create', '-f', '-'], pod.replace('data-peer0', 'data-orderer0'))
    await seller.logged('mistake', /NODE_FOREIGN_FOLDER/)
  })
})
