package config

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"github.com/pelletier/go-toml/v2"

	"github.com/spokefs/spokefs/internal/textfile"
)

// Load reads, completes and validates a file. An error names the file, the key and, for syntax, the line.
// Relative paths are resolved as resolvePaths describes.
func Load(path string) (Config, error) {
	text, err := os.ReadFile(path)
	if err != nil {
		return Config{}, err
	}
	c, err := parse(path, text, filepath.Dir(path))
	if c.Hub != nil {
		c.Hub.RecoveryKeyFile = RecoveryKeyFile(path)
	}
	return c, err
}

// RecoveryKeyFile returns the file with the recovery key that belongs to a hub node's config file.
func RecoveryKeyFile(config string) string {
	return strings.TrimSuffix(config, ".toml") + ".recovery-key"
}

// Parse is Load for text that is not in a file, so relative paths stay as they are. name is used in errors.
func Parse(name string, text []byte) (Config, error) { return parse(name, text, "") }

func parse(name string, text []byte, dir string) (c Config, err error) {
	if text, err = textfile.Decode(text); err != nil {
		return c, fmt.Errorf("%s: %w", name, err)
	}
	if err := toml.NewDecoder(bytes.NewReader(text)).DisallowUnknownFields().Decode(&c); err != nil {
		return c, explain(name, text, err)
	}
	if err = c.resolvePaths(dir); err == nil {
		if c.Hub != nil {
			err = c.Hub.WithDefaults().validate()
		}
		if c.Spoke != nil {
			err = errors.Join(err, c.Spoke.WithDefaults().validate())
		}
		err = errors.Join(err, c.validateMonitoring())
	}
	if err != nil {
		return c, fmt.Errorf("%s: %w", name, err)
	}
	return c, nil
}

var (
	tableLine = regexp.MustCompile(`^\s*\[+\s*([\w.]+)\s*\]`)
	keyLine   = regexp.MustCompile(`^\s*([\w.]+)\s*=\s*(.*?)\s*$`)
	wrongType = regexp.MustCompile(`^cannot (?:decode|store) .* (?:of type|into|in a) (\S+)$`)
)

// explain gives a decoding error its line and key, and replaces Go's type names.
func explain(name string, text []byte, err error) error {
	if unknown, ok := errors.AsType[*toml.StrictMissingError](err); ok {
		var errs []error
		for _, e := range unknown.Errors {
			line, _ := e.Position()
			errs = append(errs, fmt.Errorf("%s:%d: unknown key %q", name, line, strings.Join(e.Key(), ".")))
		}
		return errors.Join(errs...)
	}
	var line int
	if bad, ok := errors.AsType[*toml.DecodeError](err); ok {
		line, _ = bad.Position()
	} else {
		line = firstFailingLine(text, err)
	}
	why := strings.TrimPrefix(err.Error(), "toml: ")
	key, value := keyAt(text, line)
	if key == "" {
		return fmt.Errorf("%s:%d: %s", name, line, why)
	}
	var alone map[string]any
	if strings.Contains(value, "\u00a0") && !strings.HasPrefix(why, "size") && !strings.HasPrefix(why, "duration") {
		why += "; the line has a no-break space (U+00A0), as text copied from a web page often does"
	} else if m := wrongType.FindStringSubmatch(why); m != nil {
		why = fmt.Sprintf("want %s, got %#q", describeType(m[1]), value)
	} else if value != "" && !strings.ContainsAny(value[:1], `"'[{`) && toml.Unmarshal([]byte("v = "+value), &alone) != nil {
		why = fmt.Sprintf(`invalid value %#q: text, sizes and durations need straight double quotes (")`, value)
	}
	return fmt.Errorf("%s:%d: %s: %s", name, line, key, why)
}

func describeType(goType string) string {
	switch strings.TrimPrefix(goType, "*") {
	case "string":
		return "text in quotes"
	case "int":
		return "a whole number without quotes"
	case "bool":
		return "true or false, without quotes"
	case "[]string":
		return `a list such as ["a", "b"]`
	case "float64":
		return "a number without quotes"
	case "config.Size", "config.Duration", "config.Rate":
		return "a number and a unit in quotes"
	}
	return "a table"
}

// keyAt returns the full key that a line assigns and the text of its value, or "" if it is no assignment.
func keyAt(text []byte, line int) (key, value string) {
	table := ""
	for i, s := range strings.Split(string(text), "\n") {
		if m := tableLine.FindStringSubmatch(s); m != nil {
			table = m[1] + "."
		} else if m := keyLine.FindStringSubmatch(s); m != nil && i+1 == line {
			return table + m[1], m[2]
		}
	}
	return "", ""
}

// firstFailingLine locates an error that go-toml reports without a position, as it does for a number in place of
// a size: it returns the first line up to which the file fails with the same message.
func firstFailingLine(text []byte, err error) int {
	line, end := 0, 0
	for s := range bytes.Lines(text) {
		line++
		end += len(s)
		if e := toml.Unmarshal(text[:end], &Config{}); e != nil && e.Error() == err.Error() {
			break
		}
	}
	return line
}
