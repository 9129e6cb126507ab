import { serveConfigured } from '@heddle/fabric'
import { createNetworkFromFile, defineChaincode } from '@heddle/sdk'
import { expect, it } from 'vitest'
import { Project } from './project.ts'

/** Starts the nodes of a solo network whose file names Raft, and two processes of administrators. */
async function start(stack: AsyncDisposableStack) {
  const project = stack.use(await Project.create())
  await project.configure('solo', 1)
  await (await createNetworkFromFile(project.file)).stop()
  await project.configure('raft', 1)
  const nodes = stack.use(await createNetworkFromFile(project.file, { allowMigration: true }))
  await serveConfigured(nodes)
  const client = async () => stack.use(await createNetworkFromFile(project.file, { only: [] })).channel('main')
  return { nodes: nodes.channel('main'), first: await client(), second: await client() }
}

it('an abort that the handover overtakes fails, and the migration completes', async () => {
  await using stack = new AsyncDisposableStack()
  const { nodes, first, second } = await start(stack)
  const [planned, handedOver] = [Promise.withResolvers<void>(), Promise.withResolvers<void>()]
  let abort: Promise<unknown> | undefined
  await first.migrate({
    async onProgress(step) {
      if (step === 'hand-over') {
        const onProgress = () => Promise.resolve(planned.resolve()).then(() => handedOver.promise)
        abort = second.migrate({ abort: true, onProgress }).catch((error: unknown) => error)
        await planned.promise
      } else if (step === 'leave-maintenance') {
        handedOver.resolve()
        await abort
      }
    },
  })
  expect(await abort).toMatchObject({ code: 'NETWORK_MIGRATION_REFUSED', message: expect.stringContaining('taken over') })
  await expect.poll(() => nodes.config.ordering).toMatchObject({ consensusType: 'etcdraft', maintenance: false })
})

it('a migration that an abort overtakes fails, and does not pause writes again', async () => {
  await using stack = new AsyncDisposableStack()
  const { nodes, first, second } = await start(stack)
  const onProgress = async (step: string) => void (step === 'hand-over' && (await second.migrate({ abort: true })))
  await expect(first.migrate({ onProgress })).rejects.toThrow('another administrator has undone a step')
  await expect.poll(() => nodes.config.ordering).toMatchObject({ consensusType: 'solo', maintenance: false })
})

it('a process without peers cannot deploy other code under the version that the peers run', async () => {
  await using stack = new AsyncDisposableStack()
  const { first } = await start(stack)
  await expect(first.deploy('store', { chaincode: defineChaincode({}) })).rejects.toThrow('give the new code a new version')
  await expect(first.deploy('store', { runtime: 'worker' })).rejects.toThrow('give it a new version')
})
