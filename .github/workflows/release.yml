# Builds and publishes the archives, packages and images for a tag that `make tag` has made; see CONTRIBUTING.md.
# This workflow has not run on GitHub yet. The tests in integration/release run its scripts with stand-ins for gh and docker.
name: release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: write
  packages: write # for GitHub's own container registry

jobs:
  release:
    runs-on: ubuntu-24.04
    timeout-minutes: 90
    steps:
      - uses: actions/checkout@v6
        with:
          fetch-depth: 0
          persist-credentials: false
      - uses: actions/setup-go@v6
        with:
          go-version: 1.26.x
          check-latest: true
          cache: false

      - name: Build
        run: |
          make release VERSION="$GITHUB_REF_NAME"
          if [ "$(git -C bin/release/gonode.git rev-parse "$GITHUB_REF_NAME")" != "$(git rev-parse HEAD)" ]; then
            echo "::error::The files at $GITHUB_REF_NAME don't name that version. Tag a new version with make tag."
            exit 1
          fi

      - name: Publish the files
        env:
          GH_TOKEN: ${{ github.token }}
        run: |
          [[ $GITHUB_REF_NAME == *-* ]] && prerelease=true || prerelease=false
          gh release create "$GITHUB_REF_NAME" --verify-tag --prerelease="$prerelease" \
            --notes "See [the changelog]($GITHUB_SERVER_URL/$GITHUB_REPOSITORY/blob/$GITHUB_REF_NAME/CHANGELOG.md)." \
            bin/release/gonode_* bin/release/checksums.txt ||
            gh release view "$GITHUB_REF_NAME" # it exists if the job runs again because the next step has failed

      # The manifests name the image that `make address` was given. This step comes last, so that the files are published even
      # if the registry refuses the image. Without secrets, it logs in with the token of this job, which GitHub's registry accepts.
      - name: Push the images
        env:
          REGISTRY_USER: ${{ secrets.REGISTRY_USER || github.actor }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD || github.token }}
        run: |
          image=$(sed -n 's/^ *image: //p' deploy/kubernetes/deployment.yaml)
          if ! [[ $image =~ ^([^/]*[.:][^/]*)/ ]]; then
            echo "::notice::$image doesn't start with the host of a registry, so the images are published only as archives."
            exit 0
          fi
          docker login "${BASH_REMATCH[1]}" --username "$REGISTRY_USER" --password-stdin <<< "$REGISTRY_PASSWORD"
          platforms=()
          for file in bin/release/gonode_*_image_*.tar.gz; do
            name=$image-$(basename "${file##*_}" .tar.gz)
            docker load --input "$file"
            docker tag "gonode:${GITHUB_REF_NAME#v}" "$name"
            docker push "$name"
            platforms+=("$name")
          done
          docker manifest create "$image" "${platforms[@]}"
          docker manifest push "$image"
