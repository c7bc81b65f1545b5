package certgen

import (
	"crypto"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"time"
)

// NewKey returns a private key in PEM form, for a caller that stores keys and certificates itself.
func NewKey() ([]byte, error) {
	key, err := generateKey()
	if err != nil {
		return nil, err
	}
	der, err := x509.MarshalPKCS8PrivateKey(key)
	return pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: der}), err
}

// SignCA returns the certificate of an authority for a result of NewKey.
func (o *Options) SignCA(name string, keyPEM []byte) ([]byte, error) {
	return o.sign(keyPEM, func(key crypto.Signer, life time.Duration) (*certificate, error) {
		return newAuthority(name, key, life)
	})
}

// SignNode returns the certificate of a node for a result of NewKey.
func (o *Options) SignNode(name string, keyPEM []byte) ([]byte, error) {
	ca, err := readAuthority(o.CA)
	if err != nil {
		return nil, err
	}
	return o.sign(keyPEM, func(key crypto.Signer, life time.Duration) (*certificate, error) {
		return ca.issue(name, key, o.Hosts, true, life)
	})
}

func (o *Options) sign(keyPEM []byte, certify func(crypto.Signer, time.Duration) (*certificate, error)) ([]byte, error) {
	life, err := o.validity()
	if err != nil {
		return nil, err
	}
	block, _ := pem.Decode(keyPEM)
	if block == nil {
		return nil, errors.New("the key is not in PEM form")
	}
	key, err := x509.ParsePKCS8PrivateKey(block.Bytes)
	if err != nil {
		return nil, err
	}
	signer, ok := key.(crypto.Signer)
	if !ok {
		return nil, errors.New("the key cannot be used for signing")
	}
	c, err := certify(signer, life)
	if err != nil {
		return nil, err
	}
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: c.cert.Raw}), nil
}
