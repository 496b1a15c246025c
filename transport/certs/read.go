package certs

import (
	"bytes"
	"crypto/x509"
	"fmt"
	"io"
	"os"

	"github.com/treenode/treenode/cluster/input"
)

// maxFileBytes limits the size of a certificate file.
const maxFileBytes = 1 << 20

const (
	blockCertificate = "CERTIFICATE"
	blockKey         = "PRIVATE KEY"
	blockCRL         = "X509 CRL"
)

// readFile reads a file of at most maxFileBytes.
func readFile(path string) ([]byte, error) {
	f, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	defer f.Close() //nolint:errcheck // opened for reading only
	b, err := io.ReadAll(io.LimitReader(f, maxFileBytes+1))
	switch {
	case err != nil:
		return nil, err
	case len(b) > maxFileBytes:
		return nil, fmt.Errorf("%s: the file is larger than %d bytes", path, maxFileBytes)
	}
	return b, nil
}

// parseAuthorities parses a bundle of one or more CAs.
func parseAuthorities(path string, b []byte) ([]*x509.Certificate, error) {
	all, err := input.Certificates(path, b)
	if err != nil {
		return nil, err
	}
	for _, c := range all {
		if !c.IsCA {
			return nil, fmt.Errorf("%s: the certificate %q is not a CA certificate", path, c.Subject)
		}
	}
	return all, nil
}

func poolOf(all []*x509.Certificate) *x509.CertPool {
	pool := x509.NewCertPool()
	for _, c := range all {
		pool.AddCert(c)
	}
	return pool
}

// certID identifies a certificate by its issuer and serial number.
type certID struct{ issuer, number string }

func certIDOf(c *x509.Certificate) certID {
	return certID{string(c.RawIssuer), c.SerialNumber.String()}
}

// parseRevoked parses revocation lists in PEM or DER form. Each must be signed by
// one of the CAs.
func parseRevoked(path string, b []byte, authorities []*x509.Certificate) (map[certID]bool, error) {
	lists, err := parseCRLs(path, b)
	if err != nil {
		return nil, err
	}
	revoked := map[certID]bool{}
	for _, list := range lists {
		if !signedByAny(list, authorities) {
			return nil, fmt.Errorf("%s: the revocation list of %q is not signed by any of the CAs", path, list.Issuer)
		}
		for _, e := range list.RevokedCertificateEntries {
			revoked[certID{string(list.RawIssuer), e.SerialNumber.String()}] = true
		}
	}
	return revoked, nil
}

// parseCRLs parses a file of one or more revocation lists.
func parseCRLs(path string, b []byte) ([]*x509.RevocationList, error) {
	if list, err := x509.ParseRevocationList(b); err == nil {
		return []*x509.RevocationList{list}, nil // DER
	}
	blocks, err := input.PEM(path, b)
	if err != nil {
		return nil, err
	}
	lists := make([]*x509.RevocationList, len(blocks))
	for i, block := range blocks {
		if block.Type != blockCRL {
			return nil, block.Refuse("the file contains a PEM block of type %q, but must contain only revocation lists", block.Type)
		}
		lists[i], err = x509.ParseRevocationList(block.Bytes)
		if err != nil {
			return nil, block.Refuse("%w", err)
		}
	}
	return lists, nil
}

func signedByAny(list *x509.RevocationList, authorities []*x509.Certificate) bool {
	for _, a := range authorities {
		if bytes.Equal(a.RawSubject, list.RawIssuer) && list.CheckSignatureFrom(a) == nil {
			return true
		}
	}
	return false
}
