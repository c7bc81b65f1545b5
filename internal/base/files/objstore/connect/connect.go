// Package connect opens an object store by its URL. It is the only package that links the S3 client, and
// Amazon's SDK, which only finds credentials.
package connect

import (
	"errors"

	"github.com/redoubtdb/redoubt/internal/base/files/objstore"
)

// Open returns the store at a URL of the forms that objstore.ParseURL takes. It sends no request.
func Open(url string) (objstore.Store, error) {
	l, err := objstore.ParseURL(url)
	if err != nil {
		return nil, err
	}
	if l.Dir != "" {
		return objstore.NewFolder(l.Dir), nil
	}
	b, err := openBucket(l, nil)
	if err != nil {
		return nil, err
	}
	return b, nil
}

// OpenVersions returns a read-only store with what a bucket with versioning or object lock has kept: each object as it
// was first written, even if it was deleted or overwritten since.
func OpenVersions(url string) (objstore.Store, error) {
	l, err := objstore.ParseURL(url)
	if err != nil {
		return nil, err
	}
	if l.Dir != "" {
		return nil, errors.New("only a bucket keeps versions")
	}
	b, err := openBucket(l, nil)
	if err != nil {
		return nil, err
	}
	return &versions{bucket: b}, nil
}
