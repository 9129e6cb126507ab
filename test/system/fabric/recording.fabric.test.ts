import { existsSync } from 'node:fs'
import { expect, it, onTestFinished } from 'vitest'
import type { Answers } from './questions/answers.ts'
import { acquainted, TOPICS } from './questions/topics.ts'
import { ANSWERS, FOLDERS, RECORDED_PORT, recordNetwork, restoreNetwork } from './recorded-network.ts'

it('Fabric gives the recorded answers', async () => {
  if (!existsSync(FOLDERS)) await recordNetwork()
  const { network, contents } = await restoreNetwork(RECORDED_PORT)
  onTestFinished(() => network.close())
  await network.startChaincode()
  for (const node of network.nodes) network.startFabric(node)
  await acquainted(network)
  const answers: Record<string, Answers> = {}
  for (const [topic, ask] of Object.entries(TOPICS)) answers[topic] = await ask(network, contents)
  await expect(`${JSON.stringify(answers, undefined, 2)}\n`).toMatchFileSnapshot(ANSWERS)
})
