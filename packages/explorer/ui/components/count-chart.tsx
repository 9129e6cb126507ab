import '@mantine/charts/styles.css'
import { BarChart } from '@mantine/charts'

export interface CountChartProps {
  readonly name: string
  readonly color: string
  readonly points: readonly { readonly label: string; readonly count: number }[]
}

/** It is loaded on demand, because the chart library is a third of the explorer's size. */
export default function CountChart({ name, color, points }: CountChartProps) {
  return (
    <BarChart
      h={170}
      data={[...points]}
      dataKey="label"
      series={[{ name: 'count', label: name, color }]}
      tickLine="none"
      xAxisProps={{ minTickGap: 48 }}
      yAxisProps={{ allowDecimals: false, width: 44 }}
      barChartProps={{ barCategoryGap: 0, title: name }}
      barProps={{ isAnimationActive: false, maxBarSize: 24 }}
    />
  )
}
