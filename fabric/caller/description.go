package caller

import "context"

// Description saves a round trip for a file that is described and then named. If the context of SetXattr has one, a
// spoke only stores the value of fabric.ContentXattr in it. A Replace with that context then sends both in one command.
// Any other file system ignores it.
//
// The caller must own the file, must not change its content in between, and must know that the value fits.
type Description struct{ Value []byte }

type descriptionKey struct{}

// WithDescription returns a context with an empty Description, for the calls on one file that has no name yet.
func WithDescription(ctx context.Context) context.Context {
	return context.WithValue(ctx, descriptionKey{}, &Description{})
}

// DescriptionOf returns nil if ctx has no Description.
func DescriptionOf(ctx context.Context) *Description {
	d, _ := ctx.Value(descriptionKey{}).(*Description)
	return d
}
