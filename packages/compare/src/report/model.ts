import { CPU_COSTS, type MeasuredFault } from '@heddle/testkit/simulator'
import type { Scenario } from '../scenarios.ts'

const FAULTS: Record<MeasuredFault, string> = {
  'crashed-leader': 'the leader is killed',
  'crashed-follower': 'a follower is killed',
  partition: 'the leader is cut off, with as many others as the fault model tolerates',
  'slow-leader': "the leader's cores and disk become 20 times slower",
  'slow-follower': "a follower's cores and disk become 20 times slower",
  'message-loss': '2% of the messages are lost',
  'malicious-leader':
    'the leader sends altered transactions to half of the others, and at the end signs a rival block for the peers',
}

/** Describes a scenario in a sentence or two. */
export function describeScenario({ load, size, duration, latency, bandwidth, syncTime, cpu, faults }: Scenario): string {
  const distance =
    typeof latency === 'number'
      ? `${latency} ms between nodes`
      : `nodes in ${Object.keys(latency).join(', ')}, up to ${Math.max(...Object.values(latency).flat())} ms apart`
  const machines = `${bandwidth} Mbit/s, ${syncTime} ms for a sync${cpu === 1 ? '' : `, ${cpu} times the CPU time`}`
  const events = faults.length === 0 ? '' : ` After ${duration / 5000} s, ${faults.map((fault) => FAULTS[fault]).join(', and ')}.`
  return `${load} transactions/s of ${size} bytes for ${duration / 1000} s, ${distance}, ${machines}.${events}`
}

/** Says what the figures of a comparison include. */
export function modelNotes(scenarios: readonly Scenario[], hasKafka: boolean): string[] {
  const { message, kilobyte, submission, block, transaction, signature, verification } = CPU_COSTS
  const notes = [
    'Each plugin runs unchanged in the real orderer code, in virtual time, on a model of the network, the disks and the cores. There are no peers, so the figures leave out endorsement and validation.',
    'Latency counts from the submission until the block is durable on the orderer beside the client. Clients are spread over the orderers, and on a BFT channel they send to all. Clients have links of their own, so their messages are neither charged nor counted. A client sends a refused transaction again, and its latency includes that.',
    'A burst and each step of the rising load start on a fresh channel, and have no more transactions than the burst, or four times as many in the last step. On fast links that is a few seconds of work, so a plugin that speeds up gradually may sustain more than they show.',
    `CPU time is charged by fixed prices, not measured: ${message} µs plus ${kilobyte} µs per kB to send a message and again to receive it, ${submission} µs for a submission, ${block} µs for a block plus ${transaction} µs per transaction, ${signature} µs for a signature, and ${verification} µs on a second core for a verification. The time of a plugin's own code, including its own cryptography, is not charged. The capacity and the latencies in a data center depend most on these prices.`,
    'Against real processes on a small VM, the median latency of Raft and BFT was 6% and 14% too low at 40 ms between nodes, and over 80% too low without a delay. In a data center, use it only to rank plugins.',
    "Every message between nodes is charged to its sender's uplink, with the headers of TLS, TCP, IP and Ethernet. A node's busy connections get equal shares of its uplink. TCP's slow start and acknowledgments, garbage collection and the throughput of disks are not modeled. A sync takes 0.5 to 1.5 times its given time, and one in 50 takes ten times as long.",
  ]
  if (scenarios.some(({ faults }) => faults.length > 0))
    notes.push(
      'A fault lasts to the end, and the clients of a struck node move to another at once. Live means that all transactions were committed, and that after the load no 30 s passed without a commit. A verdict holds for these seeds only; `heddle plugin simulate` searches for bugs.',
    )
  if (hasKafka)
    notes.push(
      'The orderers of kafka use a model of three brokers, which never fail or sync and have unlimited cores. They have the same uplinks as orderers, and their messages are counted. A fault strikes the first orderer, so its rows do not show the failover of a broker.',
    )
  return notes
}
