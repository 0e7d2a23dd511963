package support

import (
	"regexp"
	"strings"
)

// removed stands in for a secret.
const removed = "[removed]"

// minSecret is the length below which a value is too likely to be an ordinary word to be removed everywhere.
const minSecret = 6

// secretName matches the ends of the names of variables, flags and fields whose values are secret.
const secretName = `(?:secret|password|passwd|token|credential|signature|authorization|api[_-]?key|access[_-]?key|master[_-]?key)[\w.-]*`

var (
	isSecretName = regexp.MustCompile(`(?i)` + secretName)

	// shapes match secrets by their form or their surroundings. The secret is the first group.
	shapes = []*regexp.Regexp{
		regexp.MustCompile(`(?s)(-----BEGIN [A-Z ]*PRIVATE KEY-----.*?(?:-----END [A-Z ]*PRIVATE KEY-----|$))`),
		regexp.MustCompile(`spokefs-[a-z]+-v\d+\.([\w.-]+)`),        // our tokens
		regexp.MustCompile(`\b(eyJ[\w-]{10,}(?:\.[\w-]+){0,2})`),    // JSON in base64, such as a JWT
		regexp.MustCompile(`://([^\s"'/@:]*:[^\s"']*|[^\s"'/@]+)@`), // a URL's user and password
		regexp.MustCompile(`https?://[^\s"'?]*\?([^\s"'\\]+)`),      // a URL's query
		regexp.MustCompile(`(?i)\b(?:bearer|basic) ([\w.~+/=-]{8,})`),
		regexp.MustCompile(`(?i)` + secretName + `\\?"?(?: ?= ?|": ?)\\?["']([^"'\\\n]+)`), // name="value", "name": "value"
		regexp.MustCompile(`(?i)` + secretName + ` ?= ?([^\s"'\\]+)`),                      // name=value
		regexp.MustCompile(`(?i)--[\w-]*` + secretName + ` ([^\s"'\\]+)`),                  // --name value
		regexp.MustCompile(`\b([0-9a-fA-F]{64})\b`),                                        // master keys
	}

	// randomText matches candidates for keys in base64, such as the secrets of S3 keys.
	randomText = regexp.MustCompile(`[\w+-]{32,}`)
)

// Redactor removes secrets from text: those that it was told, and whatever has the form of one.
type Redactor struct{ known map[string]bool }

// Learn adds a secret.
func (r *Redactor) Learn(secret string) {
	if len(secret) >= minSecret && secret != "default" && secret != "export" { // these are the syntax of credentials files
		if r.known == nil {
			r.known = map[string]bool{}
		}
		r.known[secret], r.known[strings.ToLower(secret)] = true, true // errors quote some values in lower case
	}
}

// LearnFile adds every word of a file of credentials or keys, whatever its format.
func (r *Redactor) LearnFile(content string) {
	for word := range strings.FieldsSeq(content) {
		r.Learn(word)
	}
	for _, word := range strings.FieldsFunc(content, func(c rune) bool { return strings.ContainsRune(" \t\r\n=,\"'", c) }) {
		r.Learn(word)
	}
}

// LearnEnv adds the values of the variables that are named like secrets.
func (r *Redactor) LearnEnv(environ []string) {
	for _, variable := range environ {
		if name, value, _ := strings.Cut(variable, "="); isSecretName.MatchString(name) {
			r.Learn(value)
		}
	}
}

// Redact returns text without secrets. Every rule sees the original text, so that none can hide a secret from another.
func (r *Redactor) Redact(text string) string {
	secret := make([]bool, len(text))
	mark := func(from, to int) {
		for i := from; i < to; i++ {
			secret[i] = true
		}
	}
	for word := range r.known {
		for end := 0; ; {
			i := strings.Index(text[end:], word)
			if i < 0 {
				break
			}
			mark(end+i, end+i+len(word))
			end += i + len(word)
		}
	}
	for _, shape := range shapes {
		for _, m := range shape.FindAllStringSubmatchIndex(text, -1) {
			mark(m[2], m[3])
		}
	}
	for _, m := range randomText.FindAllStringIndex(text, -1) {
		if looksRandom(text[m[0]:m[1]]) {
			mark(m[0], m[1])
		}
	}
	var out strings.Builder
	for i := range len(text) {
		if !secret[i] {
			out.WriteByte(text[i])
		} else if i == 0 || !secret[i-1] {
			out.WriteString(removed)
		}
	}
	return out.String()
}

// looksRandom tells base64 from IDs in hexadecimal and from long identifiers, which have few capital letters.
func looksRandom(word string) bool {
	var upper, lower int
	for _, c := range word {
		switch {
		case 'A' <= c && c <= 'Z':
			upper++
		case 'a' <= c && c <= 'z':
			lower++
		}
	}
	return min(upper, lower) >= len(word)/8
}
