import { randomUUID } from 'node:crypto'
import { connect } from '@heddle/client'
import { contractReference } from '@heddle/contract'
import type contract from './contract.ts'

// This is the folder of `heddle dev`. For another network, pass a connection profile and an identity.
const gateway = await connect('.heddle/dev')
try {
  const assets = gateway.contract(contractReference<typeof contract>('assets'))
  await assets.submit.create({ id: randomUUID(), color: 'blue' })
  console.table(await assets.evaluate.list())
} finally {
  gateway.close()
}
