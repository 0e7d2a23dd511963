package pack

import (
	"errors"
	"strconv"
	"testing"
	"time"
)

func TestASpokeLeavesOnlySoManyPacksUnfinished(t *testing.T) {
	var u unfinished
	began := time.Unix(1000, 0)
	expect := func(spoke, key string, at time.Time, want error) {
		t.Helper()
		if err := u.add(spoke, key, at); !errors.Is(err, want) {
			t.Fatalf("pack %s of %s: %v, want %v", key, spoke, err, want)
		}
	}
	for i := range maxUnfinished {
		expect("west", strconv.Itoa(i), began, nil)
	}
	expect("west", "refused", began, errTooManyUnfinished)
	expect("east", "another spoke's", began, nil)
	u.remove("west", "0")
	expect("west", "in place of a finished one", began, nil)
	expect("west", "refused", began.Add(abandonedAfter-1), errTooManyUnfinished)
	expect("west", "later", began.Add(abandonedAfter), nil)
}
