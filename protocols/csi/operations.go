package csi

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"
)

const (
	// maxOperations bounds the changes that a controller runs at once.
	maxOperations = 256
	// operationTime bounds one change, such as the copy or the removal of a large tree.
	operationTime = 24 * time.Hour
	// failureTime is how long the error of an operation waits for a caller to repeat its request.
	failureTime = 10 * time.Minute
)

// operations runs changes that outlast their calls. Kubernetes gives up on a call after seconds and repeats it, so work
// that ended with its call would never finish on a large volume.
type operations struct {
	ctx context.Context // ends with the controller

	mu     sync.Mutex // guards the fields below
	byName map[string]*operation
	active int
}

type operation struct {
	request  proto.Message
	done     chan struct{}
	response any // set before done is closed, as is err
	err      error
}

// runOnce runs work, or joins the operation that an equal request has started, and waits for it until ctx ends. A name
// has one operation at a time.
func runOnce[T any](
	ctx context.Context, o *operations, name string, request proto.Message, work func(context.Context) (T, error),
) (none T, _ error) {
	op, err := o.start(name, request, func(ctx context.Context) (any, error) { return work(ctx) })
	if err != nil {
		return none, err
	}
	select {
	case <-op.done:
		o.forget(name, op)
		return op.response.(T), op.err
	case <-ctx.Done():
		return none, status.Errorf(codes.DeadlineExceeded, "the operation on %s is still running", name)
	}
}

func (o *operations) start(name string, request proto.Message, work func(context.Context) (any, error)) (*operation, error) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if op := o.byName[name]; op != nil {
		if proto.Equal(op.request, request) {
			return op, nil
		}
		select {
		case <-op.done:
		default:
			return nil, status.Errorf(codes.Aborted, "another operation on %s is running", name)
		}
	}
	if o.active == maxOperations {
		return nil, status.Errorf(codes.Aborted, "%d other operations are running", maxOperations)
	}
	op := &operation{request: request, done: make(chan struct{})}
	o.byName[name] = op
	o.active++
	go o.run(name, op, work)
	return op, nil
}

func (o *operations) run(name string, op *operation, work func(context.Context) (any, error)) {
	ctx, cancel := context.WithTimeout(o.ctx, operationTime)
	defer cancel()
	op.response, op.err = work(ctx)
	o.mu.Lock()
	defer o.mu.Unlock()
	o.active--
	if op.err == nil { // a repeated request finds the result at the hub
		delete(o.byName, name)
	} else {
		time.AfterFunc(failureTime, func() { o.forget(name, op) })
	}
	close(op.done)
}

func (o *operations) forget(name string, op *operation) {
	o.mu.Lock()
	defer o.mu.Unlock()
	if o.byName[name] == op {
		delete(o.byName, name)
	}
}
