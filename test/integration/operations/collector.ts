import { DataPointType, MetricReader } from '@opentelemetry/sdk-metrics';

/** Renders OpenTelemetry's metrics with the names and labels that monitoring.md asks for. */
export class Collector extends MetricReader {
  protected async onForceFlush(): Promise<void> {}
  protected async onShutdown(): Promise<void> {}

  async metrics(): Promise<string> {
    const { metrics } = (await this.collect()).resourceMetrics.scopeMetrics[0]!;
    const lines = metrics.flatMap(({ descriptor: { name, unit }, dataPointType, dataPoints }) => {
      const suffix = (unit === 's' ? '_seconds' : '') + (dataPointType === DataPointType.SUM ? '_total' : '');
      return dataPoints.map(({ attributes, value }) => {
        const labels = Object.entries(attributes).map(
          ([key, text]) => `${key.replace('raftbeat.', '')}="${text}"`,
        );
        return `${name.replaceAll('.', '_')}${suffix}{${labels}} ${value}`;
      });
    });
    return lines.join('\n');
  }
}
