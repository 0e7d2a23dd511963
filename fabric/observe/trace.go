package observe

import (
	"context"
	"math/rand/v2"
	"strings"

	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/codes"
	"go.opentelemetry.io/otel/propagation"
	"go.opentelemetry.io/otel/trace"
)

// SpanKey is the context key of the current span. OpenTelemetry's own key is private, and the front ends have context
// types of their own that must answer for it.
type SpanKey struct{}

// TraceParent is the W3C header, and the gRPC metadata key, that carries a trace from one process to the next.
const TraceParent = "traceparent"

// Scope is the instrumentation scope of all spans.
const Scope = "spokefs"

func spanOf(ctx context.Context) trace.Span {
	span, _ := ctx.Value(SpanKey{}).(trace.Span)
	return span
}

func withSpan(ctx context.Context, span trace.Span) context.Context {
	if span == nil {
		return ctx
	}
	return context.WithValue(ctx, SpanKey{}, span)
}

// Inherit returns ctx with the span of cause, for work that outlives the request that caused it.
func Inherit(ctx, cause context.Context) context.Context { return withSpan(ctx, spanOf(cause)) }

// BeginAfter is Begin for a request that came with a traceparent header, which may be empty. A sampled parent is continued.
func (op *Op) BeginAfter(traceparent string) Call {
	if op == nil {
		return Call{}
	}
	cfg := &op.meter.cfg
	if cfg.Tracer == nil {
		return op.begin(nil).watched()
	}
	if call := op.Continue(traceparent); call.span != nil || rand.Float64() >= cfg.Sample {
		return call.watched()
	}
	return op.beginSpan(context.Background(), trace.SpanKindServer).watched()
}

// Continue starts to measure a call from another process. It continues a sampled trace, and never starts one.
func (op *Op) Continue(traceparent string) Call {
	if op == nil {
		return Call{}
	}
	if traceparent != "" && op.meter.Tracing() {
		parent := propagation.TraceContext{}.Extract(context.Background(), propagation.MapCarrier{TraceParent: traceparent})
		if trace.SpanContextFromContext(parent).IsSampled() {
			return op.beginSpan(parent, trace.SpanKindServer)
		}
	}
	return op.begin(nil)
}

// BeginIn starts to measure a request that this process makes. It is traced if ctx is.
func (op *Op) BeginIn(ctx context.Context) Call {
	if op == nil {
		return Call{}
	}
	if op.meter.Tracing() {
		if parent := spanOf(ctx); parent != nil {
			return op.beginSpan(trace.ContextWithSpan(context.Background(), parent), trace.SpanKindClient)
		}
	}
	return op.begin(nil)
}

func (op *Op) beginSpan(parent context.Context, kind trace.SpanKind) Call {
	_, span := op.meter.cfg.Tracer.Start(parent, op.protocol+"."+op.name, trace.WithSpanKind(kind))
	return op.begin(span)
}

// Traced reports whether the call has a span.
func (c Call) Traced() bool { return c.span != nil }

// Context returns ctx with the call's span, if it has one.
func (c Call) Context(ctx context.Context) context.Context { return withSpan(ctx, c.span) }

// Span returns the value for SpanKey, which is nil unless the call is traced.
func (c Call) Span() any { return c.span }

func (c Call) endSpan(r Result) {
	c.span.SetAttributes(attribute.String("spokefs.outcome", r.Outcome.String()))
	if r.Portal != "" {
		c.span.SetAttributes(attribute.String("spokefs.portal", validText(r.Portal)))
	}
	if p := c.op.meter.pathOf(r); p != "" {
		c.span.SetAttributes(attribute.String("spokefs.path", validText(p)))
	}
	if r.Bytes > 0 {
		c.span.SetAttributes(attribute.Int64("spokefs.bytes", r.Bytes))
	}
	if r.Outcome == Failed {
		setFailed(c.span, r.Err)
	}
	c.span.End()
}

// validText replaces invalid UTF-8, which file names may have. One such string would fail the export of a whole batch.
func validText(s string) string { return strings.ToValidUTF8(s, "\uFFFD") }

func setFailed(span trace.Span, err error) {
	why := ""
	if err != nil {
		why = validText(err.Error())
	}
	span.SetStatus(codes.Error, why)
}

// Step is a part of a traced request. The zero Step, which belongs to a request that is not traced, does nothing.
type Step struct{ span trace.Span }

// StartStep starts a span below that of ctx. If ctx has none it returns ctx itself.
func StartStep(ctx context.Context, name string) (context.Context, Step) {
	return startStep(ctx, name, trace.SpanKindInternal)
}

// StartRemoteStep is StartStep for a call to another process, which must be sent the Step's TraceParent.
func StartRemoteStep(ctx context.Context, name string) (context.Context, Step) {
	return startStep(ctx, name, trace.SpanKindClient)
}

func startStep(ctx context.Context, name string, kind trace.SpanKind) (context.Context, Step) {
	parent := spanOf(ctx)
	if parent == nil {
		return ctx, Step{}
	}
	_, span := parent.TracerProvider().Tracer(Scope).Start(trace.ContextWithSpan(context.Background(), parent),
		name, trace.WithSpanKind(kind))
	return withSpan(ctx, span), Step{span}
}

// Traced reports whether ctx belongs to a traced request.
func Traced(ctx context.Context) bool { return spanOf(ctx) != nil }

// TraceParent returns the value of the traceparent header, or "".
func (s Step) TraceParent() string {
	if s.span == nil {
		return ""
	}
	header := propagation.MapCarrier{}
	propagation.TraceContext{}.Inject(trace.ContextWithSpan(context.Background(), s.span), header)
	return header[TraceParent]
}

// End ends the step, which has failed if err is not nil. Further calls do nothing.
func (s Step) End(err error) {
	if s.span == nil {
		return
	}
	if err != nil {
		setFailed(s.span, err)
	}
	s.span.End()
}
