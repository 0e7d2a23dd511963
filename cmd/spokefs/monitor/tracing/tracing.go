// Package tracing sends a process's spans to an OpenTelemetry collector, as OTLP over HTTP.
package tracing

import (
	"context"
	"fmt"
	"log/slog"
	"net/url"
	"os"
	"strings"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/exporters/otlp/otlptrace/otlptracehttp"
	"go.opentelemetry.io/otel/sdk/resource"
	sdk "go.opentelemetry.io/otel/sdk/trace"
	"go.opentelemetry.io/otel/trace"

	"github.com/spokefs/spokefs/fabric/observe"
)

// Exporter sends spans in the background. If the collector is slow or away, spans are dropped and no request waits.
type Exporter struct{ provider *sdk.TracerProvider }

// Start returns an exporter to the collector at endpoint, without connecting to it. An endpoint without a path gets
// the standard one.
func Start(ctx context.Context, endpoint, service, version string, log *slog.Logger) (*Exporter, error) {
	u, err := url.Parse(endpoint)
	if err != nil {
		return nil, fmt.Errorf("tracing.endpoint: %w", err)
	}
	if strings.Trim(u.Path, "/") == "" {
		u.Path = "/v1/traces"
	}
	otel.SetErrorHandler(otel.ErrorHandlerFunc(func(err error) { log.Warn("cannot export traces", "err", err) }))
	client, err := otlptracehttp.New(ctx, otlptracehttp.WithEndpointURL(u.String()))
	if err != nil {
		return nil, fmt.Errorf("tracing: %w", err)
	}
	host, _ := os.Hostname()
	process, err := resource.New(ctx, resource.WithAttributes(
		attribute.String("service.name", service), attribute.String("service.version", version), attribute.String("host.name", host),
	), resource.WithFromEnv())
	if err != nil {
		return nil, fmt.Errorf("tracing: %w", err)
	}
	// Package observe samples, because it can do so without allocating.
	return &Exporter{sdk.NewTracerProvider(sdk.WithBatcher(client), sdk.WithResource(process), sdk.WithSampler(sdk.AlwaysSample()))}, nil
}

// Tracer returns the tracer for an observe.Meter.
func (e *Exporter) Tracer() trace.Tracer { return e.provider.Tracer(observe.Scope) }

// Close sends the remaining spans until ctx ends.
func (e *Exporter) Close(ctx context.Context) error { return e.provider.Shutdown(ctx) }
