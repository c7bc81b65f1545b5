package connect

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5" //nolint:gosec // S3's checksum of a request
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/redoubtdb/redoubt/internal/base/objstore"
)

const (
	// attemptsMax is how often the client sends a request that fails with a network error, 429 or a 5xx.
	attemptsMax = 4
	// credentialsTimeout bounds the question to a role's service, which does not answer outside its cloud.
	credentialsTimeout = 5 * time.Second
	// A download fails if a piece of downloadStepBytes takes longer than stallTimeout.
	downloadStepBytes = 256 << 10
	stallTimeout      = time.Minute
)

// bucket is a store in S3. It calls PutObject, GetObject, ListObjectsV2 and DeleteObject, and on Amazon's service
// GetBucketLocation if no region is given.
type bucket struct {
	objstore.Location
	client    minio.Core
	keys      *credentials.Credentials
	transport *http.Transport
}

func openBucket(l objstore.Location) (objstore.Store, error) {
	endpoint := cmp.Or(l.Endpoint, os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"))
	l.Region = cmp.Or(l.Region, os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"))
	endpoint, err := objstore.ParseEndpoint(cmp.Or(endpoint, "s3.amazonaws.com"))
	if err != nil {
		return nil, err
	}
	scheme, host, _ := strings.Cut(endpoint, "://")
	if !strings.Contains(host, ".amazonaws.com") {
		l.Region = cmp.Or(l.Region, "us-east-1")
	}
	b := &bucket{Location: l, keys: credentials.NewChainCredentials(providers())}
	if b.transport, err = minio.DefaultTransport(scheme == "https"); err != nil {
		return nil, err
	}
	options := &minio.Options{
		Creds: b.keys, Secure: scheme == "https", Region: l.Region, MaxRetries: attemptsMax, Transport: b.transport,
	}
	if l.PathStyle != nil {
		options.BucketLookup = minio.BucketLookupDNS
		if *l.PathStyle {
			options.BucketLookup = minio.BucketLookupPath
		}
	}
	b.client.Client, err = minio.New(host, options)
	return b, err
}

// providers returns the sources of credentials in the order of Amazon's own tools: the environment, the shared file,
// and the role of the pod, container or machine.
func providers() []credentials.Provider {
	chain := []credentials.Provider{&credentials.EnvAWS{}, &credentials.EnvMinio{}, &credentials.FileAWSCredentials{}}
	named := cmp.Or(os.Getenv("AWS_WEB_IDENTITY_TOKEN_FILE"), os.Getenv("AWS_CONTAINER_CREDENTIALS_RELATIVE_URI"),
		os.Getenv("AWS_CONTAINER_CREDENTIALS_FULL_URI"))
	if named != "" || !strings.EqualFold(os.Getenv("AWS_EC2_METADATA_DISABLED"), "true") {
		chain = append(chain, &credentials.IAM{Client: &http.Client{Timeout: credentialsTimeout}})
	}
	return chain
}

// Close ends the idle connections.
func (b *bucket) Close() error {
	b.transport.CloseIdleConnections()
	return nil
}

// Put implements objstore.Store. The server checks both sums, and a bucket with object lock requires the MD5.
func (b *bucket) Put(ctx context.Context, name string, data []byte) error {
	sumMD5, sumSHA := md5.Sum(data), sha256.Sum256(data) //nolint:gosec // see import
	_, err := b.client.PutObject(ctx, b.Bucket, b.Prefix+name, bytes.NewReader(data), int64(len(data)),
		base64.StdEncoding.EncodeToString(sumMD5[:]), hex.EncodeToString(sumSHA[:]),
		minio.PutObjectOptions{DisableContentSha256: true}) // Not every service takes a signature in chunks.
	return b.explain("PutObject", err)
}

// Get implements objstore.Store.
func (b *bucket) Get(ctx context.Context, name string) (data []byte, err error) {
	for range attemptsMax { // The client repeats a request, but not the reading of its body.
		if data, err = b.download(ctx, name); !errors.Is(err, errBroken) || ctx.Err() != nil {
			break
		}
	}
	return data, b.explain("GetObject", err)
}

var errBroken = errors.New("the download broke off")

func (b *bucket) download(ctx context.Context, name string) ([]byte, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	body, info, _, err := b.client.GetObject(ctx, b.Bucket, b.Prefix+name, minio.GetObjectOptions{})
	if err != nil {
		return nil, err
	}
	defer body.Close()
	stalled := time.AfterFunc(stallTimeout, cancel)
	defer stalled.Stop()
	data := bytes.NewBuffer(make([]byte, 0, min(max(info.Size, 0), objstore.ObjectBytesMax)+bytes.MinRead))
	for data.Len() <= objstore.ObjectBytesMax {
		switch _, err := io.CopyN(data, body, downloadStepBytes); {
		case errors.Is(err, io.EOF):
			return data.Bytes(), nil
		case err != nil:
			return nil, fmt.Errorf("%w: %w", errBroken, err)
		}
		stalled.Reset(stallTimeout)
	}
	return nil, errors.New("it is larger than any object of an archive")
}

// List implements objstore.Store.
func (b *bucket) List(ctx context.Context, folder string) ([]objstore.Object, error) {
	var out []objstore.Object
	options := minio.ListObjectsOptions{Prefix: b.Prefix + folder, Recursive: true, FetchOwner: new(false)}
	for o := range b.client.ListObjectsIter(ctx, b.Bucket, options) {
		if o.Err != nil {
			return nil, b.explain("ListBucket", o.Err)
		}
		out = append(out, objstore.Object{Name: strings.TrimPrefix(o.Key, b.Prefix), Size: o.Size})
	}
	if err := ctx.Err(); err != nil { // The client then ends the listing early, without an error.
		return nil, b.explain("ListBucket", err)
	}
	return out, nil
}

// Delete implements objstore.Store. It names no version, so a bucket with versions or object lock keeps the data.
func (b *bucket) Delete(ctx context.Context, name string) error {
	err := b.explain("DeleteObject", b.client.RemoveObject(ctx, b.Bucket, b.Prefix+name, minio.RemoveObjectOptions{}))
	if errors.Is(err, objstore.ErrNotFound) { // Amazon answers 204, other services 404.
		return nil
	}
	return err
}

// explain adds to an error what the operator can do about it. action is the permission that the request needs.
func (b *bucket) explain(action string, err error) error {
	var r minio.ErrorResponse
	if err == nil {
		return nil
	}
	if !errors.As(err, &r) || r.StatusCode == 0 {
		return fmt.Errorf("bucket %s cannot be reached: %w", b.Bucket, err)
	}
	advice := ""
	switch {
	case r.Code == "NoSuchKey" && action != "PutObject": // The client gives that code to any bare 404.
		return objstore.ErrNotFound
	case r.Code == "NoSuchBucket":
		advice = "create the bucket, or correct the URL"
	case r.Code == "RequestTimeTooSkewed":
		advice = "set this machine's clock"
	case r.Code == "InvalidObjectState":
		advice = "a lifecycle rule has moved it to cold storage; restore it there first"
	case r.Code == "PermanentRedirect", r.Code == "AuthorizationHeaderMalformed":
		advice = "give the bucket's region in the URL"
	case r.StatusCode == http.StatusInsufficientStorage, strings.Contains(r.Code, "Quota"):
		advice = "the bucket is full; make room, or shorten archive-retention"
	case r.StatusCode == http.StatusForbidden && b.keys.IsExpired(): // So it is if no provider had any.
		advice = "no credentials were found; set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY"
	case r.StatusCode == http.StatusForbidden:
		advice = "check the credentials, and that they allow s3:" + action
	}
	text := fmt.Sprintf("bucket %s answers %d %s: %.200s", b.Bucket, r.StatusCode, r.Code, r.Message)
	if advice != "" {
		text += " (" + advice + ")"
	}
	return errors.New(text)
}
