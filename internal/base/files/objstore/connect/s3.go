package connect

import (
	"bytes"
	"cmp"
	"context"
	"crypto/md5" // S3's checksum of a request
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"strings"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"
	"github.com/minio/minio-go/v7/pkg/encrypt"

	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
)

// attemptsMax is how often the client sends a request that fails with a network error, 429 or a 5xx, or whose
// success answerGuard rejects.
const attemptsMax = 4

// bucket is a store in S3. It calls PutObject, GetObject, ListObjectsV2 and DeleteObject, and on Amazon's service
// GetBucketLocation if no region is given.
type bucket struct {
	objstore.Location
	client    minio.Core
	keys      *keychain
	transport *http.Transport
}

// openBucket sends the bucket's requests through via, unless that is nil.
func openBucket(l objstore.Location, via http.RoundTripper) (*bucket, error) {
	named := cmp.Or(l.Endpoint, os.Getenv("AWS_ENDPOINT_URL_S3"), os.Getenv("AWS_ENDPOINT_URL"))
	l.Region = cmp.Or(l.Region, os.Getenv("AWS_REGION"), os.Getenv("AWS_DEFAULT_REGION"))
	endpoint, err := objstore.ParseEndpoint(cmp.Or(named, globalHost))
	if err != nil {
		return nil, err
	}
	scheme, host, _ := strings.Cut(endpoint, "://")
	if !strings.Contains(host, ".amazonaws.com") {
		l.Region = cmp.Or(l.Region, "us-east-1")
	}
	b := &bucket{Location: l, keys: &keychain{region: cmp.Or(l.Region, "aws-global")}}
	if b.transport, err = newTransport(scheme == "https"); err != nil {
		return nil, err
	}
	if via == nil {
		via = b.transport
	}
	options := &minio.Options{
		Creds: credentials.New(b.keys), Secure: scheme == "https", Region: l.Region, MaxRetries: attemptsMax,
		Transport: answerGuard{stallGuard{next: via, closeIdle: b.transport.CloseIdleConnections}},
	}
	if l.PathStyle != nil {
		options.BucketLookup = minio.BucketLookupDNS
		if *l.PathStyle {
			options.BucketLookup = minio.BucketLookupPath
		}
	}
	if b.client.Client, err = minio.New(host, options); err != nil {
		return nil, err
	}
	keepHost(b.client.Client, named != "", l.Bucket, l.Region)
	return b, nil
}

// Close ends the idle connections.
func (b *bucket) Close() error {
	b.transport.CloseIdleConnections()
	return nil
}

// Put implements objstore.Store. The server checks both sums, and a bucket with object lock requires the MD5.
func (b *bucket) Put(ctx context.Context, name string, data []byte) error {
	sumMD5, sumSHA := md5.Sum(data), sha256.Sum256(data)
	options := minio.PutObjectOptions{DisableContentSha256: true} // Not every service takes a signature in chunks.
	if b.SSE != "" {
		options.ServerSideEncryption = serverSide{b.SSE, b.KMSKey}
	}
	_, err := b.client.PutObject(ctx, b.Bucket, b.Prefix+name, bytes.NewReader(data), int64(len(data)),
		base64.StdEncoding.EncodeToString(sumMD5[:]), hex.EncodeToString(sumSHA[:]), options)
	return b.explain("PutObject", err)
}

// serverSide asks the bucket to encrypt an object. The client's own types lack aws:kms:dsse.
type serverSide struct{ algorithm, key string }

// Type implements encrypt.ServerSide.
func (s serverSide) Type() encrypt.Type {
	if s.algorithm == objstore.SSES3 {
		return encrypt.S3
	}
	return encrypt.KMS
}

// Marshal implements encrypt.ServerSide.
func (s serverSide) Marshal(h http.Header) {
	h.Set(encrypt.SseGenericHeader, s.algorithm)
	if s.key != "" {
		h.Set(encrypt.SseKmsKeyID, s.key)
	}
}

// Get implements objstore.Store.
func (b *bucket) Get(ctx context.Context, name string) ([]byte, error) {
	data, err := b.get(ctx, name, "")
	return data, b.explain("GetObject", err)
}

// get returns a version of an object, or the current one.
func (b *bucket) get(ctx context.Context, name, version string) (data []byte, err error) {
	for range attemptsMax { // The client repeats a request, but not the reading of its body.
		if data, err = b.download(ctx, name, version); !errors.Is(err, errBroken) || ctx.Err() != nil {
			break
		}
	}
	return data, err
}

var errBroken = errors.New("the download broke off")

func (b *bucket) download(ctx context.Context, name, version string) ([]byte, error) {
	body, info, _, err := b.client.GetObject(ctx, b.Bucket, b.Prefix+name, minio.GetObjectOptions{VersionID: version})
	if err != nil {
		return nil, err
	}
	defer body.Close()
	data := bytes.NewBuffer(make([]byte, 0, min(max(info.Size, 0), objstore.ObjectBytesMax)+bytes.MinRead))
	if _, err := data.ReadFrom(io.LimitReader(body, objstore.ObjectBytesMax+1)); err != nil {
		return nil, fmt.Errorf("%w: %w", errBroken, err)
	}
	if data.Len() > objstore.ObjectBytesMax {
		return nil, errors.New("it is larger than any object of an archive")
	}
	return data.Bytes(), nil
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
		return b.unreached(err)
	}
	advice := ""
	switch {
	case r.Code == "NoSuchKey" && action != "PutObject": // The client gives that code to any bare 404.
		return objstore.ErrNotFound
	case r.Code == "NoSuchVersion":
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
	case strings.HasPrefix(r.Code, "KMS."), strings.Contains(r.Message, "kms:"):
		advice = "check the KMS key, and that the credentials allow kms:GenerateDataKey and kms:Decrypt with it"
	case r.Code == "AccessDenied" && action == "PutObject" && b.SSE == "":
		advice = b.keys.advice("s3:PutObject") + ". If a policy demands server-side encryption, add sse= to the URL"
	case r.StatusCode == http.StatusForbidden:
		advice = b.keys.advice("s3:" + action)
	}
	text := fmt.Sprintf("bucket %s answers %d %s: %.200s", b.Bucket, r.StatusCode, r.Code, r.Message)
	if advice != "" {
		text += " (" + advice + ")"
	}
	return errors.New(text)
}

// unreached explains a request that got no answer from the bucket. It passes on only the text of a network's error,
// since the command line would take it for one of a node, and advise flags that do not apply here.
func (b *bucket) unreached(err error) error {
	advice := ""
	switch {
	case errors.As(err, new(*credentialsError)):
		return fmt.Errorf("bucket %s: %w", b.Bucket, err)
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("bucket %s cannot be reached: %w", b.Bucket, err)
	case errors.As(err, new(x509.UnknownAuthorityError)):
		advice = " (name the file of its certificate authority in the environment variable AWS_CA_BUNDLE)"
	}
	return fmt.Errorf("bucket %s cannot be reached: %s%s", b.Bucket, err.Error(), advice)
}
