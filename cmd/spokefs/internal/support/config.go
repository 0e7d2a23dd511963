package support

import (
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/spokefs/spokefs/fabric/config"
	"github.com/spokefs/spokefs/internal/textfile"
)

// plainKeys are the keys of type string, other than paths and addresses, whose values are no secret. The value of any
// other is removed, so that a key that is added later is safe by default.
var plainKeys = []string{
	"name", "domain", "kind", "bucket", "prefix", "region", "sse", "hub", "wan",
	"prefetch_mode", "buckets_in", "portal", "level", "name_claim", "groups_claim", "scopes",
}

// describeConfig returns the settings of a config file without its comments and secrets, and teaches r the secrets that
// the file names. The file need not be valid.
func describeConfig(file string, getenv func(string) string, r *Redactor) (string, error) {
	text, err := textfile.Read(file)
	if err != nil {
		return "", err
	}
	var tree map[string]any
	if toml.Unmarshal([]byte(text), &tree) != nil {
		// Nothing is known about its values, and error messages quote them.
		for line := range strings.Lines(text) {
			if _, value, ok := strings.Cut(line, "="); ok {
				r.LearnFile(value)
				learnNamed(strings.Trim(value, " \t\r\n\"'"), file, getenv, r)
			}
		}
		return "# The file is left out, because it is not valid TOML.\n", nil
	}
	s := scrubber{file, getenv, r}
	clean, err := toml.Marshal(s.scrub(tree, reflect.StructField{Type: reflect.TypeFor[config.Config]()}))
	return string(clean), err
}

type scrubber struct {
	file     string
	getenv   func(string) string
	redactor *Redactor
}

var quantity = regexp.MustCompile(`^[\d.]{1,12} ?[\pL/]{0,8}( ?[\d.]{1,6} ?\pL{1,8})?$`)

// scrub returns a decoded value without secrets. field is its place in config.Config, and is zero for an unknown key.
func (s scrubber) scrub(value any, field reflect.StructField) any {
	switch value := value.(type) {
	case map[string]any:
		for key, v := range value {
			value[key] = s.scrub(v, fieldOf(field.Type, key))
		}
		return value
	case []any:
		for i, v := range value {
			value[i] = s.scrub(v, field)
		}
		return value
	case string:
		return s.scrubText(value, field)
	}
	if field.Type == nil {
		s.redactor.Learn(fmt.Sprint(value))
		return removed
	}
	return value
}

func (s scrubber) scrubText(value string, field reflect.StructField) string {
	key, kind := field.Tag.Get("toml"), field.Tag.Get("type")
	u, err := url.Parse(value)
	isURL := err == nil && u.Host != ""
	switch {
	case field.Type == nil:
	case key == "key_env" || strings.Contains(kind, "path") && (isSecretName.MatchString(key) || strings.Contains(key, "key")):
		// If it names nothing, it may be the secret itself, put there by mistake.
		if learnNamed(value, s.file, s.getenv, s.redactor) {
			return value
		}
	case isURL:
		password, _ := u.User.Password()
		for _, part := range []string{password, u.User.Username(), u.RawQuery} {
			s.redactor.Learn(part)
		}
		return u.Scheme + "://" + u.Host
	case strings.Contains(kind, "path") || kind == "address" || slices.Contains(plainKeys, key):
		return value
	case field.Type.Kind() != reflect.String && quantity.MatchString(value):
		return value
	}
	s.redactor.Learn(value)
	return removed
}

// fieldOf returns the field of a table that has a key, or the zero field.
func fieldOf(table reflect.Type, key string) reflect.StructField {
	for table != nil && (table.Kind() == reflect.Pointer || table.Kind() == reflect.Slice) {
		table = table.Elem()
	}
	if table != nil && table.Kind() == reflect.Struct {
		for f := range table.Fields() {
			if f.Tag.Get("toml") == key {
				return f
			}
		}
	}
	return reflect.StructField{}
}

// maxSecretFile is the size above which a file is not taken for one of secrets.
const maxSecretFile = 1 << 20

// learnNamed learns the content of the file or the environment variable with a name, and reports whether there is one.
func learnNamed(name, configFile string, getenv func(string) string, r *Redactor) (found bool) {
	if value := getenv(name); value != "" {
		r.LearnFile(value)
		found = true
	}
	name, _ = config.ExpandHome(name) // on an error it is empty, and names no file
	for _, path := range []string{name, filepath.Join(filepath.Dir(configFile), name)} {
		if st, err := os.Stat(path); err == nil && st.Mode().IsRegular() && st.Size() <= maxSecretFile {
			content, _ := textfile.Read(path) // what cannot be read is still caught by its form
			r.LearnFile(content)
			found = true
		}
	}
	return found
}
