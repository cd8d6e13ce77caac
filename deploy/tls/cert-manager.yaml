# Uses cert-manager to issue a certificate for the nodes of a StatefulSet, such as
# shop@shop-0.shop.default.svc.cluster.local. Set dnsNames to the host parts of your node names, and mount the secret
# cluster-node at /etc/shop in their pods. Store ssl_dist.conf in a ConfigMap, and mount it in a different directory. For Go
# nodes, you can set GONODE_TLS_CERT, GONODE_TLS_KEY and GONODE_TLS_CA instead. See docs/tls.md.
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {name: self-signed}
spec: {selfSigned: {}}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: cluster-ca}
spec:
  isCA: true
  commonName: shop cluster
  secretName: cluster-ca
  duration: 87600h
  privateKey: {algorithm: ECDSA}
  issuerRef: {name: self-signed}
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {name: cluster}
spec: {ca: {secretName: cluster-ca}}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {name: cluster-node}
spec:
  secretName: cluster-node
  privateKey: {algorithm: ECDSA}
  usages: [digital signature, server auth, client auth]
  dnsNames:
    - shop-0.shop.default.svc.cluster.local
    - shop-1.shop.default.svc.cluster.local
  issuerRef: {name: cluster}
