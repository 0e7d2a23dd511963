// Package awskms keeps a hub's master key in AWS Key Management Service.
package awskms

import (
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/aws/arn"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/service/kms"
	"github.com/aws/smithy-go"

	"github.com/spokefs/spokefs/storage"
	"github.com/spokefs/spokefs/storage/crypt"
)

const (
	// prefix begins the names of our master keys. A fingerprint of the key's ARN follows.
	prefix = "kms-"
	// callTime bounds one call with its retries.
	callTime = 30 * time.Second
)

// KMS implements crypt.KMS.
type KMS struct {
	client *kms.Client
	keys   []string
	older  crypt.KMS
}

// New returns a KMS that wraps with the first of keys, and unwraps with any. Each is an ID, an alias or an ARN. older,
// which may be nil, unwraps what was wrapped before the hub used the service. New makes no request.
func New(ctx context.Context, keys []string, older crypt.KMS) (*KMS, error) {
	if len(keys) == 0 {
		return nil, fmt.Errorf("kms: no key is named: %w", storage.ErrInvalid)
	}
	cfg, err := config.LoadDefaultConfig(ctx)
	if err != nil {
		return nil, fmt.Errorf("kms: %w", err)
	}
	for _, key := range keys {
		if cfg.Region == "" && !arn.IsARN(key) {
			return nil, fmt.Errorf("kms: the region of key %q is unknown: give its ARN, or set AWS_REGION: %w", key, storage.ErrInvalid)
		}
	}
	return &KMS{kms.NewFromConfig(cfg), keys, older}, nil
}

// inRegionOf sends a call to the region that a key's ARN names.
func inRegionOf(key string) func(*kms.Options) {
	return func(o *kms.Options) {
		if a, err := arn.Parse(key); err == nil {
			o.Region = a.Region
		}
	}
}

// contextOf binds a data key to its name. It also shows in CloudTrail.
func contextOf(label string) map[string]string { return map[string]string{"spokefs:key": label} }

// Wrap implements crypt.KMS.
func (k *KMS) Wrap(ctx context.Context, key []byte, label string) (master string, wrapped []byte, err error) {
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	out, err := k.client.Encrypt(ctx,
		&kms.EncryptInput{KeyId: &k.keys[0], Plaintext: key, EncryptionContext: contextOf(label)}, inRegionOf(k.keys[0]))
	if err != nil {
		return "", nil, classify(k.keys[0], err)
	}
	return fmt.Sprintf("%s%.8x", prefix, sha256.Sum256([]byte(aws.ToString(out.KeyId)))), out.CiphertextBlob, nil
}

// Unwrap implements crypt.KMS. It always names the key, although the service could tell it from the ciphertext.
// Otherwise whoever can write to the bucket could plant a data key under a master key of their own.
func (k *KMS) Unwrap(ctx context.Context, master string, wrapped []byte, label string) ([]byte, error) {
	if !strings.HasPrefix(master, prefix) {
		if k.older == nil {
			return nil, fmt.Errorf("master key %s is not in KMS: "+
				"keep key_file or key_env until 'spokefs hub rotate --master' has run: %w", master, storage.ErrDenied)
		}
		return k.older.Unwrap(ctx, master, wrapped, label)
	}
	ctx, cancel := context.WithTimeout(ctx, callTime)
	defer cancel()
	var errs []error
	for _, key := range k.keys {
		out, err := k.client.Decrypt(ctx,
			&kms.DecryptInput{KeyId: &key, CiphertextBlob: wrapped, EncryptionContext: contextOf(label)}, inRegionOf(key))
		if err == nil {
			return out.Plaintext, nil
		}
		errs = append(errs, classify(key, err))
	}
	return nil, fmt.Errorf("master key %s: %w", master, errors.Join(errs...))
}

// classify tells a refusal, which the operator must remedy, from a failure that may pass.
func classify(key string, err error) error {
	kind := storage.ErrUnavailable
	if refusal, ok := errors.AsType[smithy.APIError](err); ok {
		switch refusal.ErrorCode() {
		case "InvalidCiphertextException":
			kind = storage.ErrCorrupt
		case "ThrottlingException", "LimitExceededException", "KMSInternalException",
			"DependencyTimeoutException", "KeyUnavailableException":
		default:
			if refusal.ErrorFault() != smithy.FaultServer {
				kind = storage.ErrDenied
			}
		}
	}
	return fmt.Errorf("KMS key %s: %w: %w", key, err, kind)
}
