package rest

import (
	"cmp"
	"context"
	"encoding/base64"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"github.com/spokefs/spokefs/fabric"
	"github.com/spokefs/spokefs/fabric/api"
)

// The parameters of every list.
var (
	LimitParameter = Parameter{Name: "limit", Type: "integer", Help: "Items per page, from 1 to 1000. Default 100."}
	AfterParameter = Parameter{Name: "after", Type: "string", Help: "The value of `next` in the previous page."}
)

// List makes the route of a list. key orders the items, and must be unique.
func List[T any](pattern, client, summary string, all func(*Request) ([]T, error), key func(T) string) Route {
	return paged(pattern, client, summary, all, func(_ int, item T) string { return key(item) })
}

// Sequence makes the route of a list whose items keep their order, and have no key.
func Sequence[T any](pattern, client, summary string, all func(*Request) ([]T, error)) Route {
	return paged(pattern, client, summary, all, func(position int, _ T) string { return fmt.Sprintf("%010d", position) })
}

func paged[T any](pattern, client, summary string, all func(*Request) ([]T, error), key func(int, T) string) Route {
	return Handle(pattern, client, summary, func(r *Request, _ None) (page api.Page[T], err error) {
		after, limit, err := r.Paging()
		if err != nil {
			return page, err
		}
		items, err := all(r)
		if err != nil {
			return page, err
		}
		type keyed struct {
			key  string
			item T
		}
		var rest []keyed
		for i, item := range items {
			if k := key(i, item); after == "" || k > after {
				rest = append(rest, keyed{k, item})
			}
		}
		slices.SortFunc(rest, func(a, b keyed) int { return cmp.Compare(a.key, b.key) })
		page.Items = []T{}
		for _, k := range rest[:min(len(rest), limit)] {
			page.Items = append(page.Items, k.item)
		}
		if len(rest) > limit {
			page.Next = base64.RawURLEncoding.EncodeToString([]byte(rest[limit-1].key))
		}
		return page, nil
	}).With(LimitParameter, AfterParameter)
}

// Paging returns the key after which a page begins, and its size.
func (r *Request) Paging() (after string, limit int, err error) {
	limit, err = strconv.Atoi(cmp.Or(r.Param("limit"), "100"))
	if err != nil || limit < 1 || limit > 1000 {
		return "", 0, Invalid("limit must be from 1 to 1000, got %q", r.Param("limit"))
	}
	key, err := base64.RawURLEncoding.DecodeString(r.Param("after"))
	if err != nil {
		return "", 0, Invalid("after must be the value of next in an earlier page")
	}
	return string(key), limit, nil
}

// Item makes the route that reads one item of a list. The last part of the path is its key.
func Item[T any](pattern, client, summary string, all func(*Request) ([]T, error), key func(T) string) Route {
	name := strings.Trim(pattern[strings.LastIndex(pattern, "/")+1:], "{}")
	return Handle(pattern, client, summary, func(r *Request, _ None) (T, error) { return Find(r, name, all, key) })
}

// Find returns the item whose key is a part of the request's path, or NotExist.
func Find[T any](r *Request, name string, all func(*Request) ([]T, error), key func(T) string) (found T, err error) {
	items, err := all(r)
	if err != nil {
		return found, err
	}
	i := slices.IndexFunc(items, func(item T) bool { return key(item) == r.PathValue(name) })
	if i < 0 {
		return found, &fabric.Error{Op: fmt.Sprintf("%s %.80q", name, r.PathValue(name)), Code: fabric.NotExist}
	}
	return items[i], nil
}

// Upsert creates or replaces an item of a list, answers 201 if it is new, and returns it as it was stored.
func Upsert[T any](r *Request, name string, all func(*Request) ([]T, error), key func(T) string, set func() error) (T, error) {
	old, err := Find(r, name, all, key)
	if errors.Is(err, fabric.NotExist) {
		r.Status, err = http.StatusCreated, nil
	}
	if err == nil {
		err = set()
	}
	if err != nil {
		return old, err
	}
	return Find(r, name, all, key)
}

// RemoveExisting removes an item with a route that also succeeds if there is None, and returns NotExist in that case.
func RemoveExisting[T any](
	r *Request, name string, all func(*Request) ([]T, error), key func(T) string, remove func(context.Context, string) error,
) (None, error) {
	_, missing := Find(r, name, all, key)
	return None{}, cmp.Or(remove(r.Ctx, r.PathValue(name)), missing)
}
