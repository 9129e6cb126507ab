import { HeddleError } from '@heddle/api'
import { PrunedError } from '@heddle/api/block-store'
import type { ChaincodeResponse } from '@heddle/api/chaincode-runtime'
import { Block } from '@heddle/api/ledger'
import { ChannelQueryResponse, DecodeError, JoinBySnapshotStatus, requestDecodeLimits } from '@heddle/api/model'
import { messageOf } from '@heddle/api/utilities'
import type { EndorserChannel } from '../../../endorse/endorser-channel.ts'
import { EndorserError } from '../../../endorse/errors.ts'
import { failure, type SystemChaincode, type SystemInvocation, success } from '../../../endorse/system-chaincode.ts'
import { LifecycleRefusal } from '../../../lifecycle/system-chaincode/refusal.ts'

/** The channels of a peer. */
export interface PeerChannels {
  all(): readonly EndorserChannel[]
  /** Joins the channel of a genesis block. Rejects with a HeddleError if the block is invalid. */
  join(genesis: Block): Promise<void>
  /** Starts joining by the snapshot in a folder of the peer's machine. Rejects with a HeddleError if that fails early. */
  startJoinBySnapshot(folder: string): Promise<void>
  /** Returns the folder of the snapshot that the peer is joining by. */
  joiningBy(): string | undefined
}

/** Functions that may be called without an argument. */
const WITHOUT_ARGUMENT = new Set(['GetChannels', 'JoinBySnapshotStatus'])

/**
 * Fabric's `cscc`, which joins channels and returns a peer's channels and their configurations
 * (core/scc/cscc/configure.go). Access is checked on the channel in the argument, not on the channel of the proposal.
 */
export class ConfigChaincode implements SystemChaincode {
  readonly name = 'cscc'
  readonly simulates = false
  private readonly channels: PeerChannels

  constructor(channels: PeerChannels) {
    this.channels = channels
  }

  async invoke(invocation: SystemInvocation): Promise<ChaincodeResponse> {
    const { args } = invocation
    const name = args.length === 0 ? '' : Buffer.from(args[0]!).toString()
    if (args.length < (WITHOUT_ARGUMENT.has(name) ? 1 : 2)) return failure(500, `Incorrect number of arguments, ${args.length}`)
    try {
      return await this.call(name, args[1] ?? new Uint8Array(0), invocation)
    } catch (error) {
      if (error instanceof EndorserError) return failure(500, denial(name, args[1], error))
      if (error instanceof LifecycleRefusal) return failure(error.status, error.message)
      throw error
    }
  }

  private async call(name: string, argument: Uint8Array, { args, checkAccess }: SystemInvocation): Promise<ChaincodeResponse> {
    switch (name) {
      case 'JoinChain':
        return this.join(argument, () => checkAccess('cscc/JoinChain'))
      case 'JoinChainBySnapshot':
        if (argument.length === 0) return failure(500, 'Cannot join the channel, no snapshot directory provided')
        checkAccess('cscc/JoinChainBySnapshot')
        return this.joinBySnapshot(Buffer.from(argument).toString())
      case 'JoinBySnapshotStatus': {
        checkAccess('cscc/JoinBySnapshotStatus')
        const folder = this.channels.joiningBy()
        return success(JoinBySnapshotStatus.encode({ inProgress: folder !== undefined, bootstrappingSnapshotDir: folder ?? '' }))
      }
      case 'GetConfigBlock':
        return this.configBlock(this.channel('Unknown channel ID', argument, 'cscc/GetConfigBlock', checkAccess))
      case 'GetChannelConfig': {
        if (argument.length === 0) return failure(500, 'empty channel name provided')
        const { configBytes } = this.channel('unknown channel ID', argument, 'cscc/GetChannelConfig', checkAccess).config
        return configBytes === undefined ? failure(500, 'the configuration is not available') : success(configBytes)
      }
      // Heddle's addition. A client cannot read the lists from the config blocks if the peer has pruned them.
      case 'GetNodeLists':
        return success(this.channel('unknown channel ID', argument, 'cscc/GetChannelConfig', checkAccess).nodeLists?.())
      // Heddle's addition. Its arguments are the channel and the fingerprint of the change.
      case 'AcceptMspChange':
        return acceptMspChange(this.channel('unknown channel ID', argument, 'cscc/AcceptMspChange', checkAccess), args[2])
      case 'GetChannels': {
        checkAccess('cscc/GetChannels')
        const channels = this.channels.all().map((each) => ({ channelId: each.name }))
        return success(ChannelQueryResponse.encode({ channels }))
      }
      default:
        return failure(500, `Requested function ${name.slice(0, 100)} not found.`)
    }
  }

  private async join(bytes: Uint8Array, admit: () => void): Promise<ChaincodeResponse> {
    if (bytes.length === 0) return failure(500, 'Cannot join the channel <nil> configuration block provided')
    let block: Block
    let channel: string
    try {
      block = Block.decode(bytes.slice(), requestDecodeLimits)
      if (block.data.length === 0)
        return failure(500, '"JoinChain" request failed to extract channel id from the block due to [block data is empty]')
      channel = block.envelope(0).channelId
    } catch (error) {
      if (!(error instanceof DecodeError)) throw error
      return failure(500, `Failed to reconstruct the genesis block, ${messageOf(error)}`)
    }
    try {
      admit()
    } catch (error) {
      if (!(error instanceof EndorserError)) throw error
      return failure(500, `access denied for [JoinChain][${channel.slice(0, 250)}]: [${messageOf(error)}]`)
    }
    try {
      await this.channels.join(block)
    } catch (error) {
      if (!(error instanceof HeddleError)) throw error
      if (error.code === 'NETWORK_CHANNEL_KNOWN') return failure(500, messageOf(error))
      const name = channel.slice(0, 250)
      return failure(
        500,
        `"JoinChain" for channelID = ${name} failed because of validation of configuration block, because of ${messageOf(error)}`,
      )
    }
    return success()
  }

  private async joinBySnapshot(folder: string): Promise<ChaincodeResponse> {
    try {
      await this.channels.startJoinBySnapshot(folder)
      return success()
    } catch (error) {
      if (!(error instanceof HeddleError)) throw error
      return failure(500, messageOf(error))
    }
  }

  private channel(
    unknown: string,
    argument: Uint8Array,
    resource: string,
    checkAccess: SystemInvocation['checkAccess'],
  ): EndorserChannel {
    const name = Buffer.from(argument).toString()
    const found = this.channels.all().find((each) => each.name === name)
    if (found === undefined) throw new LifecycleRefusal(`${unknown}, ${name.slice(0, 250)}`)
    checkAccess(resource, name)
    return found
  }

  private async configBlock({ name, blocks, lastConfigBlock }: EndorserChannel): Promise<ChaincodeResponse> {
    const number = await lastConfigBlock?.()
    const block = number === undefined ? undefined : await blocks?.get(number)
    if (block !== undefined) return success(block.encode())
    const what = `the config block of ${name}`
    return failure(500, blocks?.first ? PrunedError.of(what, blocks.first).message : `${what} is not available`)
  }
}

async function acceptMspChange(channel: EndorserChannel, fingerprint: Uint8Array | undefined): Promise<ChaincodeResponse> {
  try {
    return success(Buffer.from(await channel.acceptMspChange!(Buffer.from(fingerprint ?? []).toString())))
  } catch (error) {
    if (!(error instanceof HeddleError)) throw error
    return failure(500, `${messageOf(error)} (${error.code})`)
  }
}

function denial(name: string, argument: Uint8Array | undefined, { message }: EndorserError): string {
  const of = argument === undefined || argument.length === 0 ? '' : `[${Buffer.from(argument.subarray(0, 250)).toString()}]`
  return `access denied for [${name.slice(0, 100)}]${of}: ${message}`
}
