package input_test

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"math/big"
	"strings"
	"testing"
	"time"

	"github.com/treenode/treenode/internal/input"
)

// newCert returns a certificate and its key in PEM format.
func newCert(t *testing.T, name string) (cert, key string) {
	t.Helper()
	secret, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		t.Fatal(err)
	}
	template := &x509.Certificate{SerialNumber: big.NewInt(1), Subject: pkix.Name{CommonName: name}, NotAfter: time.Now().Add(time.Hour)}
	der, err := x509.CreateCertificate(rand.Reader, template, template, secret.Public(), secret)
	if err != nil {
		t.Fatal(err)
	}
	keyDER, err := x509.MarshalPKCS8PrivateKey(secret)
	if err != nil {
		t.Fatal(err)
	}
	return string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})),
		string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: keyDER}))
}

// Both certificates are found, however the two files were concatenated and saved.
func TestCertificates(t *testing.T) {
	a, _ := newCert(t, "a")
	b, _ := newCert(t, "b")
	both := a + b
	for name, content := range map[string]string{
		"as they are": both, "a mark in front": "\ufeff" + both, "a mark in the middle": a + "\ufeff" + b,
		"Windows": strings.ReplaceAll(both, "\n", "\r\n"), "old Macintosh": strings.ReplaceAll(both, "\n", "\r"),
		"UTF-16": encodeUTF16LE("\ufeff" + both), "indented": "  " + strings.ReplaceAll(both, "\n", "\n  "),
		"blanks behind": strings.ReplaceAll(both, "\n", " \t\n"), "empty lines": a + "\n\n" + b + "\n\n",
		"no last newline": strings.TrimSpace(a) + b, "nor that, and a mark": strings.TrimSpace(a) + "\ufeff" + strings.TrimSpace(b),
		"text around them": "# BEGIN of our CAs\n# the front-end certificate\nsubject=CN = a\n" + a + "M\xfcller -- the end of a, and b\n---\n" + b + "# END\n",
	} {
		all, err := input.Certificates("f", []byte(content))
		if err != nil || len(all) != 2 {
			t.Fatalf("%s: got %d certificates, %v; want 2", name, len(all), err)
		}
		if all[0].Subject.CommonName != "a" || all[1].Subject.CommonName != "b" {
			t.Errorf("%s: got the subjects %v and %v, want a and b", name, all[0].Subject, all[1].Subject)
		}
	}
}

// An unreadable block is an error and is never skipped.
func TestPEMErrors(t *testing.T) {
	a, _ := newCert(t, "a")
	b, key := newCert(t, "b")
	lines := strings.Count(a, "\n")
	if lines < 5 {
		t.Fatalf("the test certificate has %d lines, want at least 5:\n%s", lines, a)
	}
	for name, c := range map[string]struct{ text, want string }{
		"a dash too few":       {a + b[1:], "damaged"},
		"a dash too few later": {a + strings.Replace(b, "CERTIFICATE-----", "CERTIFICATE----", 1), "damaged"},
		"typeset dashes":       {a + strings.Replace(b, "-----BEGIN", "———BEGIN", 1), "damaged"},
		"lower case":           {a + strings.Replace(b, "BEGIN", "Begin", 1), "damaged"},
		"no first line":        {a + b[strings.Index(b, "\n")+1:], "a PEM END line has no matching BEGIN line"},
		"no last line":         {a[:strings.Index(a, "-----END")] + b, "f:1: the PEM block has no END line"},
		"cut off":              {a + b[:len(b)/2], "the PEM block has no END line"},
		"another end":          {a + strings.Replace(b, "END CERTIFICATE", "END X509 CRL", 1), "the END line is for a X509 CRL"},
		"a strange character":  {a + strings.Replace(b, "M", "?", 1), "its content is not valid PEM"},
		"a letter missing":     {a + strings.Replace(b, "\nM", "\n", 1), ""},
		"a key":                {a + key, `"PRIVATE KEY", but must contain only certificates`},
		"nothing":              {"", "f: this is not a PEM file"},
		"text":                 {"none", "f: this is not a PEM file"},
	} {
		_, err := input.Certificates("f", []byte(c.text))
		if _, ok := errors.AsType[*input.Error](err); !ok || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", name, err, c.want)
		}
	}
	block, _ := pem.Decode([]byte(a))
	if _, err := input.Certificates("f", block.Bytes); err == nil || !strings.Contains(err.Error(), "is in DER format") {
		t.Errorf("DER: %v", err)
	}
}

func TestKeyPair(t *testing.T) {
	cert, key := newCert(t, "a")
	other, _ := newCert(t, "b")
	both := []byte("\ufeff" + key + "\ufeff" + cert)
	if pair, err := input.KeyPair("c", both, "k", both); err != nil || pair.Leaf.Subject.CommonName != "a" {
		t.Errorf("KeyPair() of one file with both = %v, %v; want the certificate of a", pair, err)
	}
	if _, err := input.KeyPair("c", []byte(other), "k", []byte(key)); err == nil || !strings.HasPrefix(err.Error(), "c, k: ") {
		t.Errorf("KeyPair() with another certificate: got error %v, want one that names both files", err)
	}
	if _, err := input.KeyPair("c", []byte(cert), "k", []byte(key[1:])); err == nil || !strings.HasPrefix(err.Error(), "k:1: ") {
		t.Errorf("KeyPair() with a malformed key: got error %v, want one at k:1", err)
	}
}

func FuzzPEM(f *testing.F) {
	good := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: []byte("some bytes")})
	f.Add(good)
	f.Add(append([]byte("-----BEGIN A-----\n"), good...))
	f.Fuzz(func(t *testing.T, text []byte) {
		blocks, err := input.PEM("f", text)
		found := 0
		for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
			found++
		}
		if err == nil && len(blocks) < found {
			t.Errorf("%d blocks, and the standard library sees %d", len(blocks), found)
		}
	})
}
