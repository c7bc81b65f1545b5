package objstore

import (
	"cmp"
	"errors"
	"fmt"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// Location is the parsed URL of a store. It has either Dir or Bucket, and never a secret.
type Location struct {
	Dir string

	Bucket   string
	Prefix   string // empty, or ends with a slash
	Endpoint string // the scheme and host of a service other than Amazon's
	Region   string
	// PathStyle says whether the bucket is named in the path or in the host. If it is nil, the endpoint decides.
	PathStyle *bool
	// SSE is the server-side encryption that uploads ask for, or empty. KMSKey is the key for it, unless the bucket's
	// default is meant.
	SSE, KMSKey string
}

// The kinds of server-side encryption, as the header x-amz-server-side-encryption spells them.
const (
	SSES3      = "AES256"
	SSEKMS     = "aws:kms"
	SSEKMSDual = "aws:kms:dsse"
)

const (
	urlForms    = "use file:///path or s3://bucket/prefix?endpoint=https://host:port&region=name"
	credentials = "the URL must not hold credentials, because it shows in logs and process lists; " +
		"set AWS_ACCESS_KEY_ID and AWS_SECRET_ACCESS_KEY, or use ~/.aws/credentials or the machine's role"
)

// ParseURL parses file:///path or s3://bucket/prefix?endpoint=...&region=...&path-style=...&sse=...&kms-key-id=....
// Its errors repeat no part of the URL, in case that holds a secret.
func ParseURL(text string) (Location, error) {
	if strings.HasPrefix(text, "s3://") && strings.Contains(text, "@") { // A secret key may have slashes.
		return Location{}, errors.New(credentials)
	}
	u, err := url.Parse(text)
	switch {
	case err != nil || u.Fragment != "":
		return Location{}, errors.New("it is no valid URL; " + urlForms)
	case u.Scheme == "s3":
		return parseS3(u)
	case u.Scheme != "file":
		return Location{}, errors.New("unknown kind of URL; " + urlForms)
	case u.Host != "" || u.User != nil || u.RawQuery != "" || !filepath.IsAbs(u.Path):
		return Location{}, errors.New("a folder needs three slashes and an absolute path, as in file:///mnt/archive")
	}
	return Location{Dir: filepath.Clean(u.Path)}, nil
}

func parseS3(u *url.URL) (Location, error) {
	l := Location{Bucket: u.Host}
	if l.Bucket == "" || u.Port() != "" {
		return Location{}, errors.New("the bucket follows s3://, and a server is given as endpoint; " + urlForms)
	}
	if prefix := strings.Trim(u.Path, "/"); prefix != "" {
		l.Prefix = prefix + "/"
	}
	query, err := url.ParseQuery(u.RawQuery)
	if err != nil {
		return Location{}, errors.New("it is no valid URL; " + urlForms)
	}
	for name := range query {
		switch value := query.Get(name); name {
		case "endpoint":
			if l.Endpoint, err = ParseEndpoint(value); err != nil {
				return Location{}, err
			}
		case "region":
			l.Region = value
		case "path-style":
			on, err := strconv.ParseBool(value)
			if err != nil {
				return Location{}, errors.New("path-style must be true or false")
			}
			l.PathStyle = &on
		case "sse":
			kinds := []string{SSES3, SSEKMS, SSEKMSDual}
			i := slices.IndexFunc(kinds, func(kind string) bool { return strings.EqualFold(kind, value) })
			if i < 0 {
				return Location{}, errors.New("sse must be AES256, aws:kms or aws:kms:dsse")
			}
			l.SSE = kinds[i]
		case "kms-key-id":
			l.KMSKey = value
		default:
			return Location{}, errors.New("the parameters are endpoint, region, path-style, sse and kms-key-id; " + credentials)
		}
	}
	if l.KMSKey != "" {
		if l.SSE == SSES3 {
			return Location{}, errors.New("kms-key-id needs sse=aws:kms or sse=aws:kms:dsse")
		}
		l.SSE = cmp.Or(l.SSE, SSEKMS)
	}
	return l, nil
}

// ParseEndpoint returns the scheme and host of an S3 service. The scheme is https unless it is given.
func ParseEndpoint(text string) (string, error) {
	if !strings.Contains(text, "://") {
		text = "https://" + text
	}
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil ||
		strings.Trim(u.Path, "/") != "" || u.RawQuery != "" {
		return "", errors.New("the endpoint must be a host, as in https://s3.example.com or http://10.0.0.5:9000")
	}
	return fmt.Sprintf("%s://%s", u.Scheme, u.Host), nil
}

// FolderURL returns the URL of a directory, given its absolute path.
func FolderURL(dir string) string { return (&url.URL{Scheme: "file", Path: dir}).String() }
