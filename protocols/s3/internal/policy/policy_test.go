package policy

import (
	"errors"
	"strings"
	"testing"
)

func document(statements ...string) []byte {
	text := `{"Version":"2012-10-17","Statement":[{` + strings.Join(statements, "},{") + `}]}`
	return []byte(strings.NewReplacer("'", `"`, "ARN", "arn:aws:s3:::data").Replace(text))
}

func TestDecide(t *testing.T) {
	p, err := Parse(document(
		`'Effect':'Allow','Principal':'*','Action':'s3:GetObject','Resource':'ARN/pub/*'`,
		`'Effect':'Allow','Principal':{'AWS':'*'},'Action':'s3:listbucket','Resource':'ARN','Condition':{'StringLike':{'s3:prefix':'pub/*'}}`,
		`'Effect':'Allow','Principal':{'AWS':['K']},'Action':'s3:*','Resource':['ARN/in/*.c?v']`,
		`'Effect':'Deny','Principal':'*','Action':'s3:Get*','Resource':'ARN/*/secret*'`,
		`'Effect':'Deny','Principal':'*','Action':'s3:PutObject','Resource':'ARN/*','Condition':{'Bool':{'aws:SecureTransport':false}}`,
		`'Effect':'Deny','Principal':'*','Action':'s3:DeleteObject','Resource':'ARN/*','Condition':{'NotIpAddress':{'aws:SourceIp':['10.0.0.0/8','::1']}}`,
	), "data")
	if err != nil {
		t.Fatal(err)
	}
	for _, c := range []struct {
		who              string
		action           Action
		key, name, value string
		want             Decision
	}{
		{"", GetObject, "pub/a/b", "", "", AllowEveryone},
		{"", GetObject, "public", "", "", NoMatch},
		{"", GetObjectVersion, "pub/a", "", "", NoMatch},
		{"K", GetObject, "pub/secret.txt", "", "", Deny},
		{"", ListBucket, "", Prefix, "pub/x", AllowEveryone},
		{"", ListBucket, "", Prefix, "", NoMatch},
		{"", ListBucket, "", "", "", NoMatch},
		{"K", PutObject, "in/a.b.cäv", SecureTransport, "true", AllowKey},
		{"K", PutObject, "in/a.csv", SecureTransport, "false", Deny},
		{"K", PutObject, "in/a.csvx", SecureTransport, "true", NoMatch},
		{"L", PutObject, "in/a.csv", SecureTransport, "true", NoMatch},
		{"K", ListBucket, "", "", "", NoMatch},
		{"K", DeleteObject, "in/a.csv", SourceIP, "::ffff:10.1.2.3", AllowKey},
		{"K", DeleteObject, "in/a.csv", SourceIP, "11.1.2.3", Deny},
		{"K", DeleteObject, "in/a.csv", "", "", Deny},
	} {
		value := func(name string) (string, bool) { return c.value, name == c.name }
		if got := p.Decide(Request{c.who, c.action, c.key, value}); got != c.want {
			t.Errorf("%+v: got %d", c, got)
		}
	}
}

func TestWhatIsOutsideTheSubsetIsNamed(t *testing.T) {
	const deny = `'Effect':'Deny','Principal':'*','Action':'s3:GetObject','Resource':'ARN/*'`
	for statement, want := range map[string]string{
		deny + `,'NotAction':'s3:PutObject'`:                                           "NotAction",
		deny + `,'condition':{}`:                                                       "condition",
		deny + `,'Condition':{'DateLessThan':{'aws:CurrentTime':'2030'}}`:              "DateLessThan",
		deny + `,'Condition':{'StringEquals':{'s3:ExistingObjectTag/a':'b'}}`:          "ExistingObjectTag",
		deny + `,'Condition':{'StringLike':{'s3:prefix':'${aws:username}'}}`:           "variable",
		strings.Replace(deny, "ARN/*", "ARN/${aws:username}", 1):                       "variable",
		strings.Replace(deny, "ARN/*", "ARN*", 1):                                      "resource",
		strings.Replace(deny, "'*'", "{'Service':'x'}", 1):                             "Service",
		strings.Replace(deny, "GetObject", "PutObjectRetention", 1):                    "PutObjectRetention",
		`'Effect':'Allow','Principal':'*','Action':'s3:PutObject','Resource':'ARN/*'`:  "s3:PutObject to everyone",
		`'Effect':'Allow','Principal':'*','Action':'s3:*','Resource':'ARN'`:            "to everyone",
		`'Effect':'Allow','Principal':'K','Action':'s3:DeleteBucket','Resource':'ARN'`: "owner",
	} {
		_, err := Parse(document(statement), "data")
		if e, ok := errors.AsType[*Error](err); !ok || !e.Unsupported || !strings.Contains(e.Reason, want) {
			t.Errorf("%s: %v, want a refusal of %s", statement, err, want)
		}
	}
	for _, text := range [][]byte{
		nil, []byte("[]"), []byte("{}"), []byte(`{"Statement":null}`), document(""), document(deny + `,'Effect':'Allow'`),
		document(strings.Replace(deny, "ARN/*", "ARN", 1)), document(strings.Replace(deny, "'*'", "''", 1)),
		document(deny + `,'Condition':{'IpAddress':{'aws:SourceIp':'ten'}}`), append(document(deny), '}'),
	} {
		_, err := Parse(text, "data")
		if e, ok := errors.AsType[*Error](err); !ok || e.Unsupported {
			t.Errorf("%s: %v, want it to be malformed", text, err)
		}
	}
}

func TestPublic(t *testing.T) {
	const allow = `'Effect':'Allow','Principal':'*','Action':'s3:GetObject','Resource':'ARN/*'`
	for statement, want := range map[string]bool{
		allow: true,
		allow + `,'Condition':{'IpAddress':{'aws:SourceIp':'0.0.0.0/1'}}`:  true,
		allow + `,'Condition':{'IpAddress':{'aws:SourceIp':'10.0.0.0/8'}}`: false,
		strings.Replace(allow, "'*'", "'K'", 1):                            false,
		strings.Replace(allow, "Allow", "Deny", 1):                         false,
	} {
		if p, err := Parse(document(statement), "data"); err != nil || p.Public() != want {
			t.Errorf("%s: %v, want public to be %v", statement, err, want)
		}
	}
}
