import { errorFamily } from '../model/errors.ts'

/** A plugin could not be loaded, is unsuitable, or has failed. */
export class PluginError extends errorFamily('PluginError', {
  PLUGIN_NOT_FOUND: {
    duty: 'fix-config',
    meaning:
      'No built-in plugin has this name, and no package or file with this name can be resolved from the folder of the configuration. For a package, the message has the install command.',
  },
  PLUGIN_LOAD_FAILED: {
    duty: 'fix-config',
    meaning: "The plugin's module was found but failed to load. The cause gives the reason.",
  },
  PLUGIN_INVALID: {
    duty: 'fix-config',
    meaning: 'The module does not export a plugin: an object with name, provides, api, capabilities and create.',
  },
  PLUGIN_WRONG_KIND: { duty: 'fix-config', meaning: 'The plugin provides a different port than the one it is configured for.' },
  PLUGIN_WRONG_API: {
    duty: 'fix-config',
    meaning:
      'The plugin was built for a different version of the plugin API. Install matching versions of the plugin and @heddle/api.',
  },
  PLUGIN_BAD_OPTIONS: {
    duty: 'fix-config',
    meaning: "The options do not match the plugin's schema. Each problem includes its path.",
  },
  PLUGIN_NOT_SUITED: {
    duty: 'fix-config',
    meaning:
      'The plugin cannot serve this network: for example, it does not run on this number of orderers, cannot order under the fault model that it declares, or refuses the configuration that it would get.',
  },
  PLUGIN_CREATE_FAILED: {
    duty: 'fix-config',
    meaning:
      'The plugin threw while it was being created or started, or returned an object that does not implement its port. See the message and the cause.',
  },
  PLUGIN_FAILED: {
    duty: 'tell-operator',
    meaning:
      'A function of the plugin threw an untyped error or returned a wrong result, which is a bug in the plugin. The message names the plugin, the function and the broken rule; the cause is the original error.',
  },
  PLUGIN_TIMEOUT: {
    duty: 'ask-status',
    meaning:
      'A function of the plugin missed its deadline and may still take effect. The message names the plugin and the function.',
  },
}) {}

/** The overrides of a scope cannot be resolved. `data.token` names the component, and `data.path` the components that led to it. */
export class ContainerError extends errorFamily('ContainerError', {
  CONTAINER_MISSING_DEPENDENCY: {
    duty: 'fix-config',
    meaning:
      'An override or a service needs a component that its scope does not have, or does not have yet. The message names the token, the path to it and the remedy.',
  },
  CONTAINER_DEPENDENCY_CYCLE: {
    duty: 'fix-config',
    meaning:
      'An override depends on itself, directly or through other components. The message shows the cycle. To build on a default, wrap it.',
  },
}) {}

/** Errors of the network API. */
export class NetworkError extends errorFamily('NetworkError', {
  NETWORK_STOPPED: { duty: 'fix-input', meaning: 'The network has been stopped. Create a new one.' },
  NETWORK_OLD_NODE: {
    duty: 'fix-config',
    meaning: 'The installed Node.js version is too old. The message lists the supported versions.',
  },
  NETWORK_BROWSER_ENVIRONMENT: {
    duty: 'fix-config',
    meaning:
      'The test runner provides browser globals (as jsdom does), under which byte arrays created by Node.js are not recognized. Run network tests in the `node` environment.',
  },
  NETWORK_BAD_ARGUMENT: {
    duty: 'fix-input',
    meaning: 'An argument has the wrong type or format. The message names it.',
  },
  NETWORK_BAD_CERTIFICATE: {
    duty: 'tell-operator',
    meaning: 'A CA issued a certificate that the node cannot use. The node keeps its old certificate and retries.',
  },
  NETWORK_UNKNOWN_NAME: {
    duty: 'fix-input',
    meaning: 'The network has no organization, node, channel or identity with this name. The message suggests the closest match.',
  },
  NETWORK_CHANNEL_KNOWN: {
    duty: 'fix-input',
    meaning: 'The node has already joined a channel with this name, or the network has one with a different genesis block.',
  },
  NETWORK_CHANNEL_NOT_SUITED: {
    duty: 'fix-input',
    meaning:
      'The orderer cannot join the channel: the channel uses a different consensus type, or there is no node to fetch its blocks from. See the message.',
  },
  NETWORK_NOT_IN_MEMORY: { duty: 'fix-input', meaning: 'Snapshots require an in-memory network with the memory state database.' },
  NETWORK_WRONG_SNAPSHOT: { duty: 'fix-input', meaning: 'The argument of revert is not a snapshot of this network.' },
  NETWORK_CHAINCODE_NOT_DEPLOYED: {
    duty: 'fix-input',
    meaning: 'A chaincode definition was not approved or committed. The cause gives the reason.',
  },
  NETWORK_DEPLOY_UNAVAILABLE: {
    duty: 'retry',
    meaning:
      'A chaincode definition was not approved or committed because required nodes are down or did not respond. The cause names them. Deploy again when they are back.',
  },
  NETWORK_DEPLOY_OUTCOME_UNKNOWN: {
    duty: 'ask-status',
    meaning:
      'The transaction that commits a chaincode definition was sent, and no node has told its outcome. Deploy again, which changes nothing if it is committed.',
  },
  NETWORK_NOT_PREPARED: {
    duty: 'fix-config',
    meaning:
      "The data folder lacks the node's identity material or the public material, which a separate process needs. Run prepareNetwork once, then copy `public` and the node's folder.",
  },
  NETWORK_NOT_HERE: {
    duty: 'fix-input',
    meaning: 'The operation needs a node, key or ledger that this process does not have. Run it in the process that does.',
  },
  NETWORK_PORT_UNAVAILABLE: {
    duty: 'fix-config',
    meaning: 'The port for metrics and health checks is in use or not permitted. Choose another port.',
  },
  NETWORK_ORDERERS_BEHIND: {
    duty: 'tell-operator',
    meaning:
      'A peer has blocks that no orderer has, because orderer data was lost or restored from an older copy. Continuing would fork the chain. The message explains how to recover.',
  },
  NETWORK_PEERS_STUCK: {
    duty: 'tell-operator',
    meaning:
      'A channel update was ordered, but no peer has committed a block for 30 seconds. Do not resend it; it takes effect when the peers resume.',
  },
  NETWORK_MIGRATION_REFUSED: {
    duty: 'fix-config',
    meaning:
      'A migration cannot start, or cannot be aborted. Writes have not been paused by this call. The message gives the reason.',
  },
  NETWORK_MIGRATION_NOT_CONFIRMED: {
    duty: 'fix-input',
    meaning:
      'The target plugin tolerates fewer faults than the current one. Confirm with `allowWeakerFaultModel` or `--allow-weaker`.',
  },
  NETWORK_MIGRATION_INTERRUPTED: {
    duty: 'tell-operator',
    meaning:
      'A step of a migration could not be ordered, and the channel may be in maintenance mode. Remove the cause and migrate again to resume, or abort if the handover has not happened.',
  },
  NETWORK_DATA_CORRUPT: {
    duty: 'tell-operator',
    meaning:
      "One of the network's own files in the data folder cannot be read. Restore it from a backup, or start a new network in another folder.",
  },
}) {}
