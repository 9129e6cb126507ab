import { splitRevocationLists } from '@heddle/api/internal/model/revocation-lists'
import { utf8Bytes } from '@heddle/api/ledger'
import { FabricMSPConfig, MSPConfig } from '@heddle/api/model'
import { CaError } from './errors.ts'

/** The organizational units that identify the four roles. No identity can have a role whose unit is omitted. */
export interface NodeOus {
  readonly client?: string
  readonly peer?: string
  readonly admin?: string
  readonly orderer?: string
  /** The certificate (PEM) of the CA that must be the issuer. If absent, any CA of the MSP is accepted. */
  readonly certifier?: string
}

/** Fabric's default unit names. */
export const DEFAULT_NODE_OUS: NodeOus = { client: 'client', peer: 'peer', admin: 'admin', orderer: 'orderer' }

/**
 * Rejects an unknown role, whose certificates no MSP would accept.
 *
 * @throws CaError CA_BAD_ARGUMENT
 */
export function checkRole(role: string): void {
  if (!Object.hasOwn(DEFAULT_NODE_OUS, role)) throw new CaError('CA_BAD_ARGUMENT', `there is no role '${role}'`, { role })
}

/** An MSP as it appears in a channel configuration or a folder, with all certificates in PEM format. */
export interface MspDefinition {
  readonly mspId: string
  readonly roots: readonly string[]
  readonly intermediates?: readonly string[]
  /** Explicit administrator certificates, needed only without NodeOUs. */
  readonly admins?: readonly string[]
  readonly revocationLists?: readonly string[]
  /** The default is the four standard names. `false` disables NodeOUs. */
  readonly nodeOus?: NodeOus | false
  /** Every member must belong to one of these units. */
  readonly organizationalUnits?: readonly { readonly unit: string; readonly certificate: string }[]
  readonly tlsRoots?: readonly string[]
  readonly tlsIntermediates?: readonly string[]
}

const texts = (list: readonly string[] | undefined): Uint8Array[] => (list ?? []).map(utf8Bytes)

/** Encodes an msp.MSPConfig, the `MSP` value of an organization in the channel configuration. */
export function mspConfig(definition: MspDefinition): Uint8Array {
  const nodeOus = definition.nodeOus ?? DEFAULT_NODE_OUS
  const unit = (name: string, certifier: string | undefined) => ({
    organizationalUnitIdentifier: name,
    certificate: utf8Bytes(certifier ?? ''),
  })
  const role = (ous: NodeOus, name: string | undefined) => (name === undefined ? undefined : unit(name, ous.certifier))
  const config = FabricMSPConfig.encode({
    name: definition.mspId,
    rootCerts: texts(definition.roots),
    intermediateCerts: texts(definition.intermediates),
    admins: texts(definition.admins),
    revocationList: (definition.revocationLists ?? []).flatMap(splitRevocationLists),
    organizationalUnitIdentifiers: (definition.organizationalUnits ?? []).map((entry) => unit(entry.unit, entry.certificate)),
    cryptoConfig: { signatureHashFamily: 'SHA2', identityIdentifierHashFunction: 'SHA256' },
    tlsRootCerts: texts(definition.tlsRoots),
    tlsIntermediateCerts: texts(definition.tlsIntermediates),
    fabricNodeOus:
      nodeOus === false
        ? undefined
        : {
            enable: true,
            clientOuIdentifier: role(nodeOus, nodeOus.client),
            peerOuIdentifier: role(nodeOus, nodeOus.peer),
            adminOuIdentifier: role(nodeOus, nodeOus.admin),
            ordererOuIdentifier: role(nodeOus, nodeOus.orderer),
          },
  })
  return MSPConfig.encode({ type: 0, config })
}
