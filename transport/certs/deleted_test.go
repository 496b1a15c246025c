package certs

import (
	"crypto/x509"
	"os"
	"testing"
	"testing/synctest"
	"time"
)

func TestDeletedClientCATrustsNoClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ca, caPair := authority(t, "clients")
		files := apiFiles(t, must(t)(ca.NewServer("api", []string{"127.0.0.1"}, inAnHour())), caPair.Cert)
		a, err := OpenAPI(files, nil)
		if err != nil {
			t.Fatal(err)
		}
		client := parse(t, must(t)(ca.NewClient("ops", nil, inAnHour())))
		go a.Watch(t.Context(), time.Second)
		check := func(when string, want bool) {
			t.Helper()
			config := a.files.value().config
			_, err := client.Verify(x509.VerifyOptions{Roots: config.ClientCAs, KeyUsages: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}})
			open := a.Trusts([][]*x509.Certificate{{client, parse(t, caPair)}})
			if (err == nil) != want || open != want || len(config.Certificates) != 1 {
				t.Errorf("%s: got the error %v for a new connection, trust %t for an open one, and %d certificates; want trust %t and 1 certificate",
					when, err, open, len(config.Certificates), want)
			}
		}
		if err := os.Remove(files.ClientCA); err != nil {
			t.Fatal(err)
		}
		time.Sleep(9 * time.Second)
		check("missing briefly", true)
		time.Sleep(4 * time.Second)
		check("deleted", false)
		write(t, files.ClientCA, caPair.Cert)
		time.Sleep(3 * time.Second)
		check("restored", true)
	})
}
