/** The plugin's folder on a peer's disk. It holds the libp2p key and the evidence of forks. */
export const GOSSIP_FOLDER = 'gossip'
