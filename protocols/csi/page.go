package csi

import (
	"cmp"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
)

// tokenPrefix comes before the last ID of the previous page. Such a token stays valid while items come and go.
const tokenPrefix = "after:"

// page returns a part of a list, sorted by ID, and the token for the rest.
func page[T any](all []T, id func(T) string, token string, limit int32) (items []T, next string, err error) {
	after, ok := strings.CutPrefix(token, tokenPrefix)
	if token != "" && !ok {
		return nil, "", status.Errorf(codes.Aborted, "starting_token %.80q is not from an earlier page", token)
	}
	if limit < 0 {
		return nil, "", invalid("max_entries must not be negative")
	}
	items = slices.DeleteFunc(all, func(item T) bool { return id(item) <= after })
	slices.SortFunc(items, func(a, b T) int { return cmp.Compare(id(a), id(b)) })
	if limit == 0 || len(items) <= int(limit) {
		return items, "", nil
	}
	return items[:limit], tokenPrefix + id(items[limit-1]), nil
}
