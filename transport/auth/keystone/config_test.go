package keystone

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/json"
	"encoding/pem"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"
)

const minimalConfig = "auth_url: http://k:5000/\nusername: u\nuser_domain_name: Default\nproject_name: service\nproject_domain_name: Default\n"

func writeFile(t *testing.T, name, text string, mode os.FileMode) string {
	t.Helper()
	path := filepath.Join(t.TempDir(), name)
	if err := os.WriteFile(path, []byte(text), mode); err != nil {
		t.Fatal(err)
	}
	if err := os.Chmod(path, mode); err != nil { // whatever the umask
		t.Fatal(err)
	}
	return path
}

func TestLoad(t *testing.T) {
	secret, withBOM := writeFile(t, "password", "pa55\n", 0o600), writeFile(t, "marked", "\ufeffpa55 \r\n", 0o600)
	for name, text := range map[string]string{
		"inside":    minimalConfig + "password: pa55",
		"in a file": minimalConfig + "password_file: " + secret,
		"a mark":    "\ufeff" + minimalConfig + "password_file: " + withBOM,
	} {
		c, err := Load(writeFile(t, "k.yaml", text, 0o600))
		if err != nil {
			t.Fatalf("%s: Load() = %v, want no error", name, err)
		}
		if c.Password != "pa55" {
			t.Errorf("%s: got password %q, want pa55", name, string(c.Password))
		}
		if c.AuthURL != "http://k:5000/v3" || !c.Plain() {
			t.Errorf("%s: AuthURL = %q, Plain() = %t; want http://k:5000/v3 and true", name, c.AuthURL, c.Plain())
		}
		if c.WWWAuthenticateURI != "http://k:5000/" {
			t.Errorf("%s: WWWAuthenticateURI = %q, want http://k:5000/", name, c.WWWAuthenticateURI)
		}
		if c.TokenCacheTime != 300 {
			t.Errorf("%s: TokenCacheTime = %v, want 300", name, c.TokenCacheTime)
		}
		if c.ServiceType != "placement" || len(c.ServiceTokenRoles) != 1 {
			t.Errorf("%s: got service type %q and roles %q, want placement and one role", name, c.ServiceType, c.ServiceTokenRoles)
		}
	}
	t.Setenv(PasswordVariable, "fr0m-the-environment")
	if c, err := Load(writeFile(t, "k.yaml", minimalConfig, 0o600)); err != nil || c.Password != "fr0m-the-environment" {
		t.Errorf("Load() = %+v, %v; want the password from the environment", c, err)
	}
	c, err := Load(writeFile(t, "k.yaml", "auth_url: https://k/identity/v3\nauth_type: v3applicationcredential\napplication_credential_id: i\n", 0o600))
	if err != nil {
		t.Fatal(err)
	}
	if got, want := string(c.ApplicationCredentialSecret), "fr0m-the-environment"; got != want {
		t.Errorf("got secret %q, want %q", got, want)
	}
	if c.AuthURL != "https://k/identity/v3" || c.Plain() {
		t.Errorf("AuthURL = %q, Plain() = %t; want https://k/identity/v3 and false", c.AuthURL, c.Plain())
	}
}

func TestLoadRejectsInvalidConfig(t *testing.T) {
	const full = minimalConfig + "password: pa55w0rd\n"
	for text, part := range map[string]string{
		"":                                              "auth_url",
		"- a":                                           "expected \"key: value\" pairs",
		minimalConfig:                                   "password: required",
		full + "memcached_servers: a:1":                 "memcached is not supported",
		full + "insecure: true":                         "insecure",
		full + "delay_auth_decision: true":              "delay_auth_decision",
		full + "passwort: pa55w0rd":                     `k.yaml:7: unknown key "passwort"`,
		full + "token_cache_time: pa55w0rd":             "token_cache_time",
		full + "token_cache_time: 100000":               "token_cache_time",
		full + "timeout: -1":                            "timeout",
		full + "auth_type: v3totp":                      "auth_type",
		full + "cafile: /none":                          "",
		full + "certfile: /none":                        "keyfile",
		full + "system_scope: all":                      "system_scope",
		full + "password_file: /none":                   "password_file: cannot be combined",
		strings.Replace(full, "http://k:5000/", "k", 1): "auth_url",
		strings.Replace(full, "http:", "ftp:", 1):       "auth_url",
		strings.Replace(full, "user_domain_name: Default\n", "", 1):             "user_domain_name",
		strings.Replace(full, "project_domain_name: Default\n", "", 1):          "project_domain_name",
		strings.Replace(full, "project_name: service\n", "", 1):                 "project_name",
		strings.Replace(full, "project_name: service", "system_scope: some", 1): "must be all",
		strings.Replace(full, "k:5000", "u:p@k", 1):                             "auth_url",
		strings.Replace(full, "5000/", "5000/v2.0", 1):                          "2.0",
		strings.Replace(full, "username: u", "username:", 1):                    "username",
	} {
		path := writeFile(t, "k.yaml", text, 0o600)
		c, err := Load(path)
		if part == "" {
			_, err = New(c, nil, nil)
			part = "cafile"
		}
		if err == nil || !strings.Contains(err.Error(), part) || strings.Contains(err.Error(), "pa55w0rd") {
			t.Errorf("%q: %v, want something with %q", text, err, part)
		}
	}
	if _, err := Load(writeFile(t, "k.yaml", full, 0o604)); err == nil || !strings.Contains(err.Error(), "chmod 0600") {
		t.Errorf("others may read it: %v", err)
	}
	if _, err := Load(t.TempDir()); err == nil {
		t.Error("a directory was read")
	}
}

func TestLoginNamesConfiguredUserAndScope(t *testing.T) {
	const password = `{"auth":{"identity":{"methods":["password"],"password":{"user":`
	for want, c := range map[string]Config{
		password + `{"id":"u","password":"s"}}},"scope":{"system":{"all":true}}}}`: {UserID: "u", Password: "s", SystemScope: "all"},
		password + `{"id":"u","password":"s"}}},"scope":{"project":{"id":"p"}}}}`:  {UserID: "u", Password: "s", ProjectID: "p"},
		password + `{"domain":{"id":"d"},"name":"u","password":"s"}}},"scope":{"project":{"domain":{"name":"e"},"name":"p"}}}}`: {
			Username: "u", UserDomainID: "d", Password: "s", ProjectName: "p", ProjectDomainName: "e",
		},
		`{"auth":{"identity":{"application_credential":{"id":"i","secret":"s"},"methods":["application_credential"]}}}`: {
			AuthType: applicationCredential, ApplicationCredentialID: "i", ApplicationCredentialSecret: "s",
		},
	} {
		if got, err := json.Marshal(loginBody(c)); err != nil || string(got) != want {
			t.Errorf("got the login %s, %v; want %s", got, err, want)
		}
	}
}

func TestOnlyAuthoritiesOfCAFileAreTrusted(t *testing.T) {
	want, text := x509.NewCertPool(), []byte{}
	for range 2 {
		public, private, err := ed25519.GenerateKey(nil)
		if err != nil {
			t.Fatal(err)
		}
		template := &x509.Certificate{IsCA: true, BasicConstraintsValid: true, NotAfter: time.Now().Add(time.Hour)}
		der, err := x509.CreateCertificate(rand.Reader, template, template, public, private)
		if err != nil {
			t.Fatal(err)
		}
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})...)
	}
	want.AppendCertsFromPEM(text)
	s, err := newService(Config{CAFile: writeFile(t, "ca.pem", string(text), 0o600)}, time.Now)
	if err != nil {
		t.Fatal(err)
	}
	if config := s.http.Transport.(*http.Transport).TLSClientConfig; config.InsecureSkipVerify || !want.Equal(config.RootCAs) {
		t.Error("got other trusted authorities, want exactly the two of the file")
	}
}

func FuzzParse(f *testing.F) {
	f.Add([]byte(minimalConfig))
	f.Add([]byte("memcached_servers: [a]\npassword: &a [*a]"))
	f.Fuzz(func(_ *testing.T, text []byte) {
		c, err := parse("f", text)
		if err == nil {
			_ = c.check()
		}
	})
}
