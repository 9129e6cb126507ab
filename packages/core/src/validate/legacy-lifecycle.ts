import { TxValidationCode } from '@heddle/api/ledger'
import { ChaincodeSpecType } from '@heddle/api/model'
import type { StateReader } from '@heddle/api/state-db'
import { isSystemChaincode } from '../lifecycle/definition-rules.ts'
import { LEGACY_LIFECYCLE_NAMESPACE } from '../lifecycle/definitions.ts'
import { type LegacyDeployment, readLegacyDeployment } from './legacy-deployment.ts'
import type { EndorsedTransaction } from './transaction-structure.ts'

const Code = TxValidationCode
/** The system chaincodes that clients must not call, and those that chaincodes must not write to. */
const NOT_CALLABLE: ReadonlySet<string> = new Set(['vscc', 'escc'])
const NOT_WRITABLE: ReadonlySet<string> = new Set(['vscc', 'escc', 'cscc', LEGACY_LIFECYCLE_NAMESPACE])

/** A transaction and its position in the block. */
interface IndexedTransaction {
  readonly index: number
  readonly endorsed: EndorsedTransaction
}

/** Returns ILLEGAL_WRITESET if a transaction calls or writes to a forbidden system chaincode. */
export function forbiddenCall({ chaincode, written }: EndorsedTransaction): TxValidationCode | undefined {
  const forbidden = isSystemChaincode(chaincode) ? NOT_CALLABLE.has(chaincode) : written.some((name) => NOT_WRITABLE.has(name))
  return forbidden ? Code.ILLEGAL_WRITESET : undefined
}

/**
 * The deployments and upgrades of one block on a channel whose application capability is below V2_0, where `lscc`
 * stores the chaincode definitions.
 *
 * Fabric: core/committer/txvalidator/v14.
 */
export class LegacyLifecycleValidator {
  private readonly deployments: ReadonlyMap<number, LegacyDeployment>

  private constructor(deployments: ReadonlyMap<number, LegacyDeployment>) {
    this.deployments = deployments
  }

  static async load(transactions: readonly IndexedTransaction[], state: StateReader): Promise<LegacyLifecycleValidator> {
    const deployments = new Map<number, LegacyDeployment>()
    for (const { index, endorsed } of transactions) {
      const deployment =
        endorsed.chaincode === LEGACY_LIFECYCLE_NAMESPACE ? await readLegacyDeployment(endorsed, state) : undefined
      if (deployment !== undefined) deployments.set(index, deployment)
    }
    return new LegacyLifecycleValidator(deployments)
  }

  of(index: number): LegacyDeployment | undefined {
    return this.deployments.get(index)
  }

  /**
   * Returns the transactions that upgrades invalidate: calls of the upgraded chaincode in the same block, and all its
   * upgrades but the last. Call it before the check for duplicates, and set the flags after that check. Only upgrades
   * of Go chaincode count.
   */
  invalidated(
    flags: Uint8Array,
    transactions: readonly IndexedTransaction[],
  ): { readonly upgrades: number[]; readonly calls: number[] } {
    const last = new Map<string, number>()
    const upgrades: number[] = []
    for (const { index } of transactions) {
      const upgrade = this.deployments.get(index)
      if (upgrade?.isUpgrade !== true || upgrade.type !== ChaincodeSpecType.GOLANG || flags[index] !== Code.VALID) continue
      const earlier = last.get(upgrade.name)
      if (earlier !== undefined) upgrades.push(earlier)
      last.set(upgrade.name, index)
    }
    return { upgrades, calls: transactions.filter(({ endorsed }) => last.has(endorsed.chaincode)).map(({ index }) => index) }
  }
}
