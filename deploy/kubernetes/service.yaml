# The endpoints of this service are the nodes of the cluster. It is headless, because nodes connect to each other directly.
apiVersion: v1
kind: Service
metadata:
  name: gonode
  labels: {app.kubernetes.io/name: gonode}
spec:
  clusterIP: None
  # With --min-members, a node becomes ready only after it joins the cluster, so it must be discoverable before then.
  # Don't set this on a service that has clients, because their requests would go to pods that aren't ready.
  publishNotReadyAddresses: true
  selector: {app.kubernetes.io/name: gonode}
  ports:
    - {name: epmd, port: 4369, targetPort: epmd}
    - {name: dist, port: 9100, targetPort: dist}
