package password

import "testing"

func TestOnlyThePasswordMatches(t *testing.T) {
	const text = "correct horse battery"
	first, err := Hash(t.Context(), text)
	second, _ := Hash(t.Context(), text)
	if err != nil || first == second {
		t.Fatalf("two hashes: %s, %s, %v", first, second, err)
	}
	for _, try := range []struct {
		hash, password string
		want           bool
	}{{first, text, true}, {stored, text, true}, {first, text + " ", false}, {"", "", false}} {
		if got, err := Matches(t.Context(), try.hash, try.password); got != try.want || err != nil {
			t.Errorf("%+v: got %v, %v", try, got, err)
		}
	}
}

// stored is a hash as hubs have stored it.
const stored = "$argon2id$v=19$m=19456,t=2,p=1$KNd/IGQgGb/td4kf5DN4Aw$A1JGQlKVkKmjjGcaJFrkOmkUyOb4uVQtnsnW1G0i+YY"

func TestNTHash(t *testing.T) {
	if got := NTHash("Password"); got != "A4F49C406510BDCAB6824EE7C30FD852" {
		t.Errorf("got %s", got)
	}
}
