package rest

import (
	"errors"
	"fmt"
	"maps"
)

// claims are what an identity provider says about a person.
type claims map[string]any

func (c claims) text(claim string) string {
	text, _ := c[claim].(string)
	return text
}

// name returns the claim that identifies the person. An e-mail address must be verified, since people can choose theirs.
func (c claims) name(claim string) (string, error) {
	name := c.text(claim)
	if name == "" || len(name) > 255 {
		return "", fmt.Errorf("its claim %q is missing or too long: check scopes and name_claim in [hub.api.oidc]", claim)
	}
	if claim != "email" {
		return name, nil
	}
	switch c.emailVerified() {
	case true, "true", "1": // some providers send a string
		return name, nil
	case nil:
		return "", errors.New("it has no claim email_verified: have the provider send it (at Entra ID, xms_edov), " +
			"or set name_claim in [hub.api.oidc]")
	}
	return "", errors.New("the provider has not verified its e-mail address")
}

// emailVerified returns the standard claim, or else Entra ID's, or else nil.
func (c claims) emailVerified() any {
	if verified := c["email_verified"]; verified != nil {
		return verified
	}
	return c["xms_edov"]
}

func (c claims) groups(claim string) (groups []string) {
	listed, _ := c[claim].([]any)
	for _, g := range append(listed, c[claim]) { // some providers send one group as a string
		if g, ok := g.(string); ok {
			groups = append(groups, g)
		}
	}
	return groups
}

// completedBy adds the claims that only the user info has, if that is about the same person and address.
func (c claims) completedBy(info claims) claims {
	samePerson := c.text("sub") != "" && c.text("sub") == info.text("sub")
	silentOnAddress := c["email"] == nil && c.emailVerified() == nil
	if !samePerson || !silentOnAddress && c.text("email") != info.text("email") {
		return c
	}
	all := maps.Clone(info)
	for claim, value := range c {
		if value != nil {
			all[claim] = value
		}
	}
	if verified := c.emailVerified(); verified != nil {
		all["email_verified"] = verified
	}
	return all
}
