/** A program that only creates a network with a slow-starting ordering plugin and restarts its orderer. */

import { definePlugin } from '@heddle/consensus-kit'
import solo from '@heddle/consensus-solo'
import { createNetwork } from '@heddle/sdk'

const slow = definePlugin<'ordering'>({
  name: 'slow',
  provides: 'ordering',
  capabilities: solo.capabilities,
  create(context) {
    const consenter = solo.create(context, {})
    if (consenter instanceof Promise) throw new Error('expected solo to be created synchronously')
    return { ...consenter, start: () => new Promise((resolve) => void context.environment.clock.setTimer(200, resolve)) }
  },
})

const network = await createNetwork({ organizations: ['Org1'], ordering: { use: slow }, chaincodes: {} })
process.stdout.write(`height ${network.channel('main').height}`)
const [orderer] = network.orderers
await orderer!.stop()
await orderer!.start()
process.stdout.write(`, then ${orderer!.height('main')}`)
await network.stop()
