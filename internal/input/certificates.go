package input

import (
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"fmt"
	"strings"
)

const blockCertificate = "CERTIFICATE"

// Certificates parses a PEM file that must contain at least one certificate and no
// other blocks.
func Certificates(name string, content []byte) ([]*x509.Certificate, error) {
	blocks, err := PEM(name, content)
	if err != nil {
		return nil, err
	}
	certs := make([]*x509.Certificate, len(blocks))
	for i, b := range blocks {
		if b.Type != blockCertificate {
			return nil, b.Refuse("the file contains a PEM block of type %q, but must contain only certificates", b.Type)
		}
		certs[i], err = x509.ParseCertificate(b.Bytes)
		if err != nil {
			return nil, b.Refuse("%w", err)
		}
	}
	return certs, nil
}

// KeyPair parses a certificate, followed by any intermediates, and its private key.
// Both may be in the same file.
func KeyPair(certName string, cert []byte, keyName string, key []byte) (*tls.Certificate, error) {
	cert, err := NormalizePEM(certName, cert)
	if err != nil {
		return nil, err
	}
	if err := checkUnencrypted(keyName, key); err != nil {
		return nil, err
	}
	if key, err = NormalizePEM(keyName, key); err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(cert, key)
	if err != nil {
		return nil, fmt.Errorf("%s, %s: %w", certName, keyName, err)
	}
	pair.Leaf, err = x509.ParseCertificate(pair.Certificate[0])
	if err != nil {
		return nil, errorAt(certName, 0, "%w", err)
	}
	return &pair, nil
}

// checkUnencrypted rejects a key with a passphrase, because there is no way to
// prompt for it.
func checkUnencrypted(name string, content []byte) error {
	blocks, err := PEM(name, content)
	if err != nil {
		return err
	}
	for _, b := range blocks {
		if b.Type == "ENCRYPTED PRIVATE KEY" || b.Headers["DEK-Info"] != "" || strings.Contains(b.Headers["Proc-Type"], "ENCRYPTED") {
			return b.Refuse("the key is protected by a passphrase, which is not supported: remove it with \"openssl pkey -in %s -out NEW.key\"", name)
		}
	}
	return nil
}

// NormalizePEM re-encodes a PEM file in the standard library's format.
func NormalizePEM(name string, content []byte) ([]byte, error) {
	blocks, err := PEM(name, content)
	var clean []byte
	for _, b := range blocks {
		clean = append(clean, pem.EncodeToMemory(b.Block)...)
	}
	return clean, err
}
