# Runs the release with names that survive a restart, such as shop@shop-0.shop.default.svc.cluster.local. See README.md.
apiVersion: v1
kind: Service
metadata:
  name: shop
spec:
  clusterIP: None
  publishNotReadyAddresses: true # the nodes find each other while they boot, so give your clients a second Service
  selector: {app.kubernetes.io/name: shop}
  ports:
    - {name: epmd, port: 4369}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: shop
spec:
  serviceName: shop
  replicas: 3
  podManagementPolicy: Parallel # in a cold start, the first pod may wait for the last one
  selector:
    matchLabels: {app.kubernetes.io/name: shop}
  template:
    metadata:
      labels: {app.kubernetes.io/name: shop}
    spec:
      securityContext:
        fsGroup: 65534 # lets a user other than root write to the volume
      containers:
        - name: shop
          image: shop:latest # its working directory is the root of the release
          command: [bin/shop, start]
          env:
            - {name: POD_NAME, valueFrom: {fieldRef: {fieldPath: metadata.name}}}
            - {name: NAMESPACE, valueFrom: {fieldRef: {fieldPath: metadata.namespace}}}
            - {name: RELEASE_DISTRIBUTION, value: name}
            - {name: RELEASE_NODE, value: shop@$(POD_NAME).shop.$(NAMESPACE).svc.cluster.local}
            - {name: RELEASE_COOKIE, valueFrom: {secretKeyRef: {name: gonode-cookie, key: cookie}}}
            - {name: DATA_DIR, value: /data}
          # A rollout stops the next pod only once this one has loaded its tables.
          readinessProbe:
            exec:
              command: [bin/shop, rpc, 'true = List.keymember?(Application.started_applications(), :shop, 0)']
            timeoutSeconds: 10
          volumeMounts:
            - {name: data, mountPath: /data}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        accessModes: [ReadWriteOnce]
        resources:
          requests: {storage: 1Gi}
