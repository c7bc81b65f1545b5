package connect

import (
	"cmp"
	"context"
	"fmt"
	"os"
	"strings"
	"sync"
	"time"

	"github.com/aws/aws-sdk-go-v2/aws"
	"github.com/aws/aws-sdk-go-v2/config"
	"github.com/aws/aws-sdk-go-v2/credentials/ec2rolecreds"
	"github.com/aws/aws-sdk-go-v2/credentials/stscreds"
	"github.com/aws/aws-sdk-go-v2/service/sts"
	"github.com/aws/smithy-go/logging"
	"github.com/minio/minio-go/v7/pkg/credentials"
)

const (
	// credentialsTimeout bounds the question to a role's service, which does not answer outside its cloud.
	credentialsTimeout = 10 * time.Second
	// renewalMargin is how long before their end a role's keys are replaced, so that none expires in a request.
	renewalMargin = time.Minute
	// rereadInterval is how long keys without an end are used before their file is read again.
	rereadInterval = time.Second
)

// keychain gives the S3 client the credentials that Amazon's SDK finds: those of the environment, of a profile, or of
// the role of the pod, container or machine. The SDK sends no request to the bucket. Any goroutine may use a keychain.
type keychain struct {
	// region is that of the token service, unless the environment or the profile names one.
	region string
	// options are added to the SDK's configuration.
	options []func(*config.LoadOptions) error

	mu sync.Mutex
	// provider is nil until it is needed, and after a failure. It is made anew after staleAt, if that is set.
	provider aws.CredentialsProvider
	staleAt  time.Time
	// source says where the last keys came from. If there were none, absent says why.
	source string
	absent error
}

// credentialsError is the failure of a source of credentials that the operator has chosen.
type credentialsError struct {
	source string
	err    error
}

func (e *credentialsError) Error() string {
	return fmt.Sprintf("no credentials from %s: %.600s", e.source, e.err)
}

// IsExpired implements credentials.Provider. The SDK has the cache, so the client asks for each request.
func (k *keychain) IsExpired() bool { return true }

// Retrieve implements credentials.Provider.
func (k *keychain) Retrieve() (credentials.Value, error) { return k.RetrieveWithCredContext(nil) }

// RetrieveWithCredContext implements credentials.Provider.
func (k *keychain) RetrieveWithCredContext(cc *credentials.CredContext) (credentials.Value, error) {
	k.mu.Lock()
	defer k.mu.Unlock()
	k.absent = nil
	// The SDK does not know MinIO's variables, and with keys at hand a broken profile must not matter.
	for _, p := range []credentials.Provider{&credentials.EnvAWS{}, &credentials.EnvMinio{}} {
		if v, _ := p.RetrieveWithCredContext(cc); v.AccessKeyID != "" && v.SecretAccessKey != "" {
			k.source = "the environment"
			return v, nil
		}
	}
	ctx := context.Background()
	if cc != nil && cc.Context != nil {
		ctx = cc.Context
	}
	ctx, cancel := context.WithTimeout(ctx, credentialsTimeout)
	defer cancel()
	if k.provider == nil || !k.staleAt.IsZero() && time.Now().After(k.staleAt) {
		if err := k.load(ctx); err != nil {
			return credentials.Value{}, &credentialsError{k.source, err}
		}
	}
	provider := k.provider
	keys, err := provider.Retrieve(ctx)
	if err != nil {
		k.provider = nil
		if aws.IsCredentialsProvider(provider, (*ec2rolecreds.Provider)(nil)) {
			k.absent = err // Nobody has chosen the last resort, and a public bucket needs no credentials.
			return credentials.Value{SignerType: credentials.SignatureAnonymous}, nil
		}
		return credentials.Value{}, &credentialsError{k.source, err}
	}
	if !keys.CanExpire && k.staleAt.IsZero() {
		k.staleAt = time.Now().Add(rereadInterval)
	}
	return credentials.Value{
		AccessKeyID: keys.AccessKeyID, SecretAccessKey: keys.SecretAccessKey, SessionToken: keys.SessionToken,
		SignerType: credentials.SignatureV4,
	}, nil
}

// load reads the environment and Amazon's files. It sends no request.
func (k *keychain) load(ctx context.Context) error {
	options := append([]func(*config.LoadOptions) error{
		config.WithDefaultRegion(k.region),
		config.WithLogger(logging.Nop{}),
		config.WithCredentialsCacheOptions(func(o *aws.CredentialsCacheOptions) { o.ExpiryWindow = renewalMargin }),
		config.WithAssumeRoleCredentialOptions(func(o *stscreds.AssumeRoleOptions) { o.Client = tokenService(o.Client) }),
		config.WithWebIdentityRoleCredentialOptions(func(o *stscreds.WebIdentityRoleOptions) {
			o.Client = tokenService(o.Client)
		}),
	}, k.options...)
	p, err := readProfile(ctx)
	_, missing := err.(config.SharedConfigProfileNotExistError) // A wrapped error is about another profile.
	k.provider, k.staleAt, k.source = nil, time.Time{}, fmt.Sprintf("the profile %q", p.Profile)
	switch {
	case err != nil && (!missing || os.Getenv("AWS_PROFILE") != ""):
		return err
	case p.Credentials.HasKeys() || cmp.Or(p.RoleARN, p.CredentialProcess, p.SSORoleName) != "":
		// The SDK would put a pod's role first. A profile that is named here precedes it.
		options = append(options, config.WithSharedConfigProfile(p.Profile))
	case os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE") != "":
		k.source = "the pod's role " + os.Getenv("AWS_ROLE_ARN")
	case cmp.Or(os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"), os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI")) != "":
		k.source = "the role of the pod or container"
	default:
		k.source = "the machine's role"
	}
	cfg, err := config.LoadDefaultConfig(ctx, options...)
	k.provider = cfg.Credentials
	return err
}

// readProfile returns the chosen profile of ~/.aws/config and ~/.aws/credentials. Its name is set in any case.
func readProfile(ctx context.Context) (config.SharedConfig, error) {
	name := cmp.Or(os.Getenv("AWS_PROFILE"), os.Getenv("AWS_DEFAULT_PROFILE"), "default")
	p, err := config.LoadSharedConfigProfile(ctx, name, func(o *config.LoadSharedConfigOptions) {
		o.ConfigFiles = []string{cmp.Or(os.Getenv("AWS_CONFIG_FILE"), config.DefaultSharedConfigFilename())}
		o.CredentialsFiles = []string{
			cmp.Or(os.Getenv("AWS_SHARED_CREDENTIALS_FILE"), config.DefaultSharedCredentialsFilename()),
		}
	})
	p.Profile = name
	return p, err
}

// tokenService keeps a client of STS away from a host of Amazon S3 in AWS_ENDPOINT_URL, which the SDK takes for every
// service.
func tokenService[C any](client C) C {
	c, ok := any(client).(*sts.Client)
	if !ok {
		return client
	}
	o := c.Options()
	if host := aws.ToString(o.BaseEndpoint); !strings.Contains(host, ".amazonaws.com") || strings.Contains(host, "sts") {
		return client
	}
	o.BaseEndpoint = nil
	return any(sts.New(o)).(C)
}

// advice says what to do about a request that was forbidden. needs names the permissions for it.
func (k *keychain) advice(needs string) string {
	k.mu.Lock()
	defer k.mu.Unlock()
	if k.absent != nil {
		return fmt.Sprintf("no credentials were found: set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or use a "+
			"profile or a role. The question for the machine's role gave: %.300s", k.absent)
	}
	return fmt.Sprintf("check the credentials, and that they allow %s; they are those of %s", needs, k.source)
}
