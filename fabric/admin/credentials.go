package admin

// SSHKeyRequest adds an SSH key to a user.
type SSHKeyRequest struct {
	User string `json:"user"`
	Key  string `json:"key"` // one public key in the format of authorized_keys, without options
}

// SSHKeyName names an SSH key of a user.
type SSHKeyName struct {
	User        string `json:"user"`
	Fingerprint string `json:"fingerprint"`
}

// SMBPasswordRequest replaces a user's SMB password by a generated one, or removes it.
type SMBPasswordRequest struct {
	User   string `json:"user"`
	Remove bool   `json:"remove,omitempty"`
}

// SMBPassword is a generated password. The hub stores only its hash.
type SMBPassword struct {
	Password string `json:"password"`
}
