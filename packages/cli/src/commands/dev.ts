import { type Command, Option } from 'commander'
import type { DevOptions } from '../actions/dev.ts'
import { DEV_FOLDER } from '../dev/client-config.ts'
import type { Output } from '../output.ts'
import { ACCEPT_DATA_LOSS, collect, example, NO_TLS } from './options.ts'

/** `heddle dev [FOLDER]` */
export function devCommand(program: Command, output: Output): void {
  program
    .command('dev')
    .description('run a local Fabric-compatible network and redeploy chaincode when its files change')
    .argument(
      '[folder...]',
      'chaincode projects in JavaScript, TypeScript, Go or Java (default: the current folder; none with --chaincode-server)',
    )
    .option('--name <name>', 'chaincode name (default: the package or folder name); repeat once per folder', collect)
    .option('--contract <name>', 'serve only this one of the contracts that package.json declares; may be repeated', collect)
    .option('--channel <name>', 'channel name (default: mychannel); repeat for several, each with every chaincode', collect)
    .option('--organizations <count>', 'number of organizations, each with one peer (default: 2, or one for each MSP ID)')
    .option(
      '--msp-id <id>',
      'MSP ID; repeat once per organization (default: those in the collections and the policy, or Org1MSP, ...)',
      collect,
    )
    .option(...ACCEPT_DATA_LOSS)
    .option(
      '--endorsement <policy>',
      "endorsement policy, such as OR('Org1MSP.peer','Org2MSP.peer') (default: a majority of the organizations)",
    )
    .option(
      '--user <[org/]name[:attribute=value,...]>',
      'enroll a user, by default in the first organization; may be repeated (`heddle ca enroll` adds one later)',
      collect,
    )
    .option('--collections-config <file>', "private data collections (default: collections_config.json in a chaincode's folder)")
    .option(
      '--shared-implicit-collections <name>',
      "let this chaincode read each organization's implicit collection for clients of the others; may be repeated",
      collect,
    )
    .option('--chaincode-server <name=host:port>', 'add a chaincode that runs as an external server; may be repeated', collect)
    .option(...NO_TLS)
    .option('--inspect [port]', "let debuggers attach to the chaincode: Org1's peer on this port (9229), Org2's on the next")
    .addOption(new Option('--runtime <name>', 'run Node.js chaincode in the sandbox').choices(['sandbox']).conflicts('inspect'))
    .option('--folder <path>', 'folder for identities and ledgers', DEV_FOLDER)
    .option('--fork <snapshot-or-ledger>', 'start with the public chaincode state of a Heddle or Fabric network')
    .option('--keep', 'continue with the ledgers and identities of the previous run, instead of new ones')
    .addOption(new Option('--reset', 'erase ledgers that were kept').conflicts('keep'))
    .option('--any-ports', 'use free ports instead of those of the test network (7050, 7051, 9051, ...)')
    .option(
      '--listen <ip>',
      'address of the peers and the orderer, such as 0.0.0.0 for clients in containers (default: 127.0.0.1)',
    )
    .option(
      '--advertise <host>',
      'host at which those clients reach them (default: that address; host.docker.internal for 0.0.0.0)',
    )
    .option('--no-chaincode', 'start only the network')
    .option('--no-explorer', 'do not serve the explorer')
    .option('--no-watch', 'do not redeploy when files change')
    .option('--json', 'print one JSON object per line')
    .addHelpText(
      'after',
      example(
        'heddle dev asset-transfer-basic/chaincode-typescript --name basic',
        'heddle dev asset-transfer-basic/chaincode-go --name basic',
        'heddle dev token auction',
        'heddle dev --contract cash --contract trades',
        'heddle dev --name basic --fork /backup/snapshot-100000',
        'heddle dev --msp-id BankMSP --msp-id ShopMSP --channel orders --channel payments',
        'heddle dev --user ann:role=auctioneer --user Org2/bob:role=bidder,limit=500',
        'heddle dev --inspect',
        'heddle dev --chaincode-server basic=127.0.0.1:9999',
      ),
    )
    .action(async (folders: string[], options: DevOptions) => {
      const { blameEndorsement } = await import('../chaincode/endorsement-option.ts')
      await (await import('../actions/dev.ts')).dev(folders, options, output).catch(blameEndorsement(options))
    })
}
