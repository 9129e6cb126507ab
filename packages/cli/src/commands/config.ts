import type { Command } from 'commander'
import type { Output } from '../output.ts'
import { defaultNetworkFile } from './find-network.ts'
import { example } from './options.ts'

/** `heddle config ...` */
export function configCommand(program: Command, output: Output): void {
  const config = program.command('config').description('check network.yaml, or print its defaults or schema')
  config
    .command('defaults')
    .description('list every default of network.yaml with its rationale')
    .option('--json', 'print one JSON object')
    .addHelpText('after', example('heddle config defaults'))
    .action(async ({ json }: { json?: true }) =>
      output.print((await import('../actions/config.ts')).configDefaults(json === true)),
    )
  config
    .command('schema')
    .description('print the JSON Schema of network.yaml for editors')
    .argument('[file]', 'also include the options of the plugins in this network.yaml')
    .option('--json', 'no effect; the output is always JSON')
    .addHelpText('after', example('heddle config schema network.yaml > network.schema.json'))
    .action(async (file: string | undefined) => output.print(await (await import('../actions/config.ts')).configSchema(file)))
  config
    .command('check')
    .description('check a configuration and its plugins, and print it with all defaults filled in')
    .argument('[file]', 'network.yaml or network.json (default: network.yaml)')
    .option('--json', 'print one JSON object')
    .addHelpText('after', example('heddle config check network.yaml'))
    .action(async (file: string | undefined, { json }: { json?: true }) =>
      output.print(
        await (await import('../actions/config.ts')).checkConfig(file ?? defaultNetworkFile(output), json === true, output.log),
      ),
    )
}
