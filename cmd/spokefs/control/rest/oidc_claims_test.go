package rest

import "testing"

func TestUserInfoVerifiesOnlyItsOwnAddress(t *testing.T) {
	info := claims{"sub": "1", "email": "a@example.org", "email_verified": true}
	for _, c := range []struct {
		token, info claims
		want        string
	}{
		{claims{"sub": "1"}, info, "a@example.org"},
		{claims{"sub": "1", "email": "a@example.org"}, info, "a@example.org"},
		{claims{"sub": "2", "email": "a@example.org"}, info, ""},
		{claims{"sub": "1", "email": "b@example.org"}, info, ""},
		{claims{"sub": "1", "email": "a@example.org", "email_verified": false}, info, ""},
		{claims{"sub": "1", "email": "a@example.org", "xms_edov": false}, info, ""},
		{claims{"sub": "1", "email": "a@example.org", "xms_edov": "0"}, info, ""},
		{claims{"sub": "1", "email": "a@example.org", "xms_edov": "1"}, nil, "a@example.org"},
		{claims{"sub": "1", "email_verified": true}, claims{"sub": "1", "email": "a@example.org"}, ""},
		{claims{"sub": "1", "email": "a@example.org"}, nil, ""},
	} {
		if got, err := c.token.completedBy(c.info).name("email"); got != c.want || (err == nil) != (c.want != "") {
			t.Errorf("%v with %v: got %q, %v", c.token, c.info, got, err)
		}
	}
}
