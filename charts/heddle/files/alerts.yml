# Prometheus alert rules for Heddle. Add this file to `rule_files`, and scrape every node's operations endpoint in a job named `heddle`.
# docs/guides/monitor-a-network.md says what to do about each problem.
groups:
  - name: heddle
    rules:
      - alert: HeddleProcessDown
        expr: up{job="heddle"} == 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: 'The operations endpoint {{ $labels.instance }} does not respond' }
      - alert: HeddleCannotCommit
        expr: heddle_channel_can_commit == 0
        for: 1m
        labels: { severity: critical }
        annotations: { summary: '{{ $labels.channel }} cannot commit, as {{ $labels.node }} sees it; run heddle status' }
      - alert: HeddleChaincodeCannotCommit
        expr: heddle_chaincode_can_commit == 0 and on (node, channel) heddle_channel_can_commit == 1
        for: 1m
        labels: { severity: critical }
        annotations: { summary: '{{ $labels.chaincode }} {{ $labels.collection }} cannot commit on {{ $labels.channel }} through {{ $labels.node }}; run heddle status' }
      - alert: HeddleChannelDiverged
        expr: heddle_channel_diverged_nodes{evidence="trusted"} > 0
        labels: { severity: critical }
        annotations: { summary: 'Nodes of {{ $labels.channel }} have another chain or commit hash than {{ $labels.node }}' }
      - alert: HeddleDivergenceClaimed
        expr: heddle_channel_diverged_nodes{evidence="claimed"} > 0
        for: 1m
        labels: { severity: warning }
        annotations: { summary: 'Another organization claims to have other hashes on {{ $labels.channel }} than {{ $labels.node }}' }
      - alert: HeddleCannotOrder
        expr: heddle_node_problem{problem="cannot_order"} == 1
        for: 1m
        labels: { severity: critical }
        annotations: { summary: '{{ $labels.node }} cannot order on {{ $labels.channel }}; the quorum may be lost' }
      - alert: HeddlePeerCutOff
        expr: heddle_node_problem{problem="no_orderer"} == 1
        for: 1m
        labels: { severity: critical }
        annotations: { summary: '{{ $labels.node }} cannot reach any orderer of {{ $labels.channel }}' }
      - alert: HeddleNodeFailed
        expr: heddle_node_problem{problem=~"disk_full|halted|authority_failed|block_damaged|certificate_expired|diverged|stalled"} == 1
        labels: { severity: critical }
        annotations: { summary: '{{ $labels.node }} needs an operator: {{ $labels.problem }}' }
      - alert: HeddleNodeNotReady
        expr: heddle_node_problem{problem=~"stopped|starting|backend_unavailable|catching_up|maintenance|not_consenter"} == 1
        for: 10m
        labels: { severity: warning }
        annotations: { summary: '{{ $labels.node }} is not ready: {{ $labels.problem }}' }
      - alert: HeddlePeerBehind
        expr: max by (channel) (heddle_order_height) - on (channel) group_right () heddle_peer_height > 100
        for: 5m
        labels: { severity: warning }
        annotations: { summary: '{{ $labels.node }} is {{ $value }} blocks behind on {{ $labels.channel }}' }
      - alert: HeddleOrdererBehind
        expr: max by (channel) (heddle_order_height) - on (channel) group_right () heddle_order_height > 100
        for: 5m
        labels: { severity: warning }
        annotations: { summary: '{{ $labels.node }} is {{ $value }} blocks behind on {{ $labels.channel }}' }
      - alert: HeddleCertificateExpiring
        expr: heddle_certificate_expiry_seconds - time() < 14 * 86400
        for: 1h
        labels: { severity: warning }
        annotations: { summary: 'The {{ $labels.kind }} certificate of {{ $labels.node }} expires within 14 days' }
      - alert: HeddleDiskLow
        expr: heddle_disk_free_bytes / heddle_disk_size_bytes < 0.1
        for: 5m
        labels: { severity: warning }
        annotations: { summary: 'The disk of {{ $labels.node }} has only {{ $value | humanizePercentage }} of its space left' }
      - alert: HeddleDiskFillingUp
        expr: predict_linear(heddle_disk_free_bytes[6h], 86400) < 0 and heddle_disk_free_bytes / heddle_disk_size_bytes < 0.5
        for: 30m
        labels: { severity: warning }
        annotations: { summary: 'At the current rate, the disk of {{ $labels.node }} will be full within a day' }
      - alert: HeddlePrivateDataMissing
        expr: heddle_private_data_missing{chaincode!="_lifecycle"} > 0
        for: 5m
        labels: { severity: warning }
        annotations: { summary: '{{ $labels.node }} lacks private data of {{ $labels.chaincode }}/{{ $labels.collection }}' }
      - alert: HeddleBlocksRefused
        expr: increase(heddle_peer_blocks_refused_total[10m]) > 0
        labels: { severity: warning }
        annotations: { summary: '{{ $labels.node }} received blocks of {{ $labels.channel }} that failed verification' }
