package usertoken

import "context"

type onlyNewKey struct{}

// WithOnlyNew makes the client's IssueToken fail with wire.CodeUserExists instead of replacing a token. Of
// two simultaneous calls for one name, one fails.
func WithOnlyNew(ctx context.Context) context.Context {
	return context.WithValue(ctx, onlyNewKey{}, true)
}

// OnlyNew reports whether ctx is from WithOnlyNew.
func OnlyNew(ctx context.Context) bool { return ctx.Value(onlyNewKey{}) != nil }
