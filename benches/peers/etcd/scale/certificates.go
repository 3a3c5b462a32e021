package main

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"net"
	"os"
	"path/filepath"
	"time"
)

// Writes NAME.crt and NAME.key. A nil authority gives a self-signed CA certificate.
func issue(dir, name string, authority *tls.Certificate) *tls.Certificate {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	must("create a key", err)
	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: name},
		NotBefore:             time.Now().Add(-time.Hour),
		NotAfter:              time.Now().Add(24 * time.Hour),
		BasicConstraintsValid: true,
	}
	if authority == nil {
		template.IsCA, template.KeyUsage = true, x509.KeyUsageCertSign
		authority = &tls.Certificate{Leaf: template, PrivateKey: key}
	} else {
		template.IPAddresses = []net.IP{net.IPv4(127, 0, 0, 1)}
		template.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	}
	signed, err := x509.CreateCertificate(rand.Reader, template, authority.Leaf, key.Public(), authority.PrivateKey)
	must("sign a certificate", err)
	private, err := x509.MarshalPKCS8PrivateKey(key)
	must("encode a key", err)
	path := filepath.Join(dir, name)
	must("write a certificate", os.WriteFile(path+".crt", pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: signed}), 0o600))
	must("write a key", os.WriteFile(path+".key", pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private}), 0o600))
	pair, err := tls.LoadX509KeyPair(path+".crt", path+".key")
	must("read a certificate", err)
	return &pair
}

// Returns the TLS configuration of a client whose certificate names this user.
func identity(dir, user string, authority *tls.Certificate) *tls.Config {
	trusted := x509.NewCertPool()
	trusted.AddCert(authority.Leaf)
	return &tls.Config{RootCAs: trusted, Certificates: []tls.Certificate{*issue(dir, user, authority)}}
}
