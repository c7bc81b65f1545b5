// Package connect opens an object store by its URL. It is the only package that links the S3 client.
package connect

import "github.com/redoubtdb/redoubt/internal/base/objstore"

// Open returns the store at a URL of the forms that objstore.ParseURL takes. It sends no request.
func Open(url string) (objstore.Store, error) {
	l, err := objstore.ParseURL(url)
	if err != nil {
		return nil, err
	}
	if l.Dir != "" {
		return objstore.NewFolder(l.Dir), nil
	}
	return openBucket(l)
}
