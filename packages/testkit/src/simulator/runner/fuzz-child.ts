// Runs batches of the fuzzer for the parent process, one at a time. The argument is a SimulationTarget as JSON.
import process from 'node:process'
import { requireProtocol } from '../../fuzzer/fuzz.ts'
import { type Batch, search } from '../../fuzzer/search.ts'
import { loadFuzzTarget } from './target.ts'

const { plugin, options } = await loadFuzzTarget(JSON.parse(process.argv[2]!))
const protocol = await requireProtocol(plugin, options)

// A rejection ends the process, which the parent reports.
process.on('message', (batch: Batch) => void search(protocol, batch).then((result) => process.send!(result)))
process.on('disconnect', () => process.exit(0))
process.send!('ready')
