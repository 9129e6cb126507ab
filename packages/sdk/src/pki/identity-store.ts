import type { RegistryEntry } from '@heddle/api/certificate-authority'
import type { Block } from '@heddle/api/ledger'
import type { Environment } from '@heddle/api/utilities'
import type { NetworkConfig, OrdererOrganizationConfig, OrganizationConfig } from '@heddle/core/internal/config/definition'
import type { Member, OrganizationIdentities } from './identities.ts'

/** Stores a network's identities and genesis blocks, in memory or in the data folder. */
export interface IdentityStore {
  readonly organizations: Map<string, OrganizationIdentities>
  /** Returns a channel's stored genesis block, or creates one. */
  genesis(channel: string, create: () => Promise<Block>): Promise<Block>
  /** Adds an organization and enrolls its configured members. */
  add(organization: OrganizationConfig): Promise<OrganizationIdentities>
  /** Adds an orderer organization if it is new, and enrolls its nodes. */
  addOrderers(organization: OrdererOrganizationConfig): Promise<void>
  /** Returns whether this machine has an organization's CA, which this process need not have loaded. */
  hasAuthority(organization: string): boolean
  /**
   * Lets `issue` use that CA, and stores what it has issued.
   *
   * @throws DiskError DISK_LOCKED while another process is changing the identities in the data folder
   */
  withAuthority<T>(organization: string, issue: (identities: OrganizationIdentities) => T): Promise<T>
  /** Persists all pending changes. */
  save(): Promise<void>
  /** Replaces a member's stored certificate and key. */
  persist(member: Member): Promise<void>
  /** Reads a node's certificate and key again. Only a store whose files others may change while the node runs has this method. */
  reread?(node: Member): Promise<Member>
  /** Stores the CRL (PEM) of an organization's CA service. */
  publish(organization: string, revocationList: string): Promise<void>
  /** Returns what an organization's CA has issued and revoked so far, including changes by other processes. */
  registry(organization: string): Promise<readonly RegistryEntry[]>
  /** Returns an organization's TLS root certificate (PEM), if this machine has it. */
  tlsRoot(organization: string): string | undefined
}

/** Returns the certificates that an organization's CA service has issued. */
export type ServiceRegistryReader = (
  config: NetworkConfig,
  environment: Environment,
  identities: OrganizationIdentities,
) => Promise<readonly RegistryEntry[]>
