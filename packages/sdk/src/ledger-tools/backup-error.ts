import { errorFamily } from '@heddle/api'

/** Reasons for which a backup, a restore or a recovery was refused. The node's data is unchanged. */
export class BackupError extends errorFamily('BackupError', {
  BACKUP_NOT_POSSIBLE: {
    duty: 'fix-input',
    meaning: 'The node is not a peer or an orderer with a ledger on this machine, or its blocks are in a block store plugin.',
  },
  BACKUP_SOURCE_DAMAGED: {
    duty: 'tell-operator',
    meaning:
      'A file of the node is damaged or missing, so a backup of it could not be restored. Keep the earlier backups. Back up again after the node has repaired the file, which its next scrub does at the latest.',
  },
  BACKUP_SOURCE_CHANGED: { duty: 'retry', meaning: 'The node pruned its blocks or left a channel during the backup.' },
  BACKUP_DAMAGED: {
    duty: 'tell-operator',
    meaning:
      'The backup is truncated, was altered, or is not one that this release can read. Nothing was restored; use another backup.',
  },
  BACKUP_FOREIGN: { duty: 'fix-input', meaning: 'The backup is of another node or another network. Nothing was restored.' },
  RECOVERY_NOT_POSSIBLE: {
    duty: 'fix-input',
    meaning:
      'The channel or a node is unknown, no orderer that could recover the channel is on this machine, or the peer has no block to retry.',
  },
  RESTORE_TARGET_IN_USE: {
    duty: 'fix-input',
    meaning: 'The node is running, or its folder has data. A restore never overwrites anything.',
  },
}) {}
