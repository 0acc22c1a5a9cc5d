//! Variables, profiles, roles and options. Every role has an issuer on loopback.

use super::*;

fn open_with(
    endpoint: Option<&str>,
    options: &[(&str, &str)],
    variables: &[(&str, &str)],
) -> Result<Store, RemoteError> {
    let variable = |name: &str| variables.iter().find(|it| it.0 == name).map(|it| it.1.to_owned());
    open_in("bucket", endpoint, None, &Credentials::of(options), &variable)
}

async fn put(store: &Store) -> Result<(), RemoteError> {
    let put = |objects: Arc<dyn ObjectStore>, attributes: object_store::Attributes| async move {
        objects.put_opts(&"a".into(), "hello".into(), attributes.into()).await
    };
    store.write(put).await.map(drop).map_err(|it| error(&it))
}

async fn accepting() -> Server {
    Server::start(|_| response(200, &[("etag", "1")], "")).await
}

fn last_header(server: &Server, name: &str) -> String {
    server
        .requests()
        .last()
        .unwrap()
        .headers
        .get(name)
        .map_or("", |it| it.to_str().unwrap())
        .to_owned()
}

const KEYS: [(&str, &str); 2] =
    [("AWS_ACCESS_KEY_ID", "variable"), ("AWS_SECRET_ACCESS_KEY", SECRET)];

#[tokio::test]
async fn keys_come_from_the_section_the_variables_or_a_profile() {
    let (server, home) = (accepting().await, tempfile::tempdir().unwrap());
    let aws = home.path().join(".aws");
    std::fs::create_dir(&aws).unwrap();
    let keys = ["default", "work"]
        .map(|it| format!("[{it}]\naws_access_key_id={it}\naws_secret_access_key=s\n"));
    std::fs::write(aws.join("credentials"), keys.concat()).unwrap();
    std::fs::write(
        aws.join("config"),
        "[profile work]\nregion = eu-1\ns3 =\n  addressing_style = path\n",
    )
    .unwrap();
    let (id, secret) = (("access_key_id", "section"), ("secret_access_key", "b"));
    for (options, variables, expected) in [
        (&[][..], &[][..], Some(("default", "us-east-1"))),
        (&[], &[("AWS_PROFILE", "work")], Some(("work", "eu-1"))),
        (&[], &[("AWS_PROFILE", "work"), ("AWS_REGION", "eu-2")], Some(("work", "eu-2"))),
        (&[], &KEYS, Some(("variable", "us-east-1"))),
        (&[], &[KEYS[0], KEYS[1], ("AWS_PROFILE", "work")], Some(("variable", "eu-1"))),
        (&[("profile", "work")], &KEYS, Some(("work", "eu-1"))),
        (
            &[id, secret],
            &[KEYS[0], KEYS[1], ("AWS_REGION", "eu-2")],
            Some(("section", "us-east-1")),
        ),
        (&[], &[("AWS_PROFILE", "typo")], None),
        (&[("profile", "typo")], &KEYS, None),
        (&[id], &KEYS, None),
        (&[secret], &KEYS, None),
        (&[id, secret, ("session_token", "a\nb")], &KEYS, None),
    ] {
        let variables = [variables, &[("HOME", home.path().to_str().unwrap())]].concat();
        let opened = open_with(Some(&server.url), options, &variables);
        let Some((id, region)) = expected else {
            assert_eq!(opened.err().unwrap().fault, RemoteFault::Credentials);
            continue;
        };
        put(&opened.unwrap()).await.unwrap();
        let signed = last_header(&server, "authorization");
        assert!(signed.contains(&format!("={id}/")) && signed.contains(region), "{signed}");
    }
}

#[tokio::test]
async fn options_become_headers_or_are_refused() {
    let server = accepting().await;
    let endpoint = server.url.replace("127.0.0.1", "localhost");
    let host = endpoint.replace("http://", "bucket.");
    for (key, value, header, expected) in [
        ("auth", "anonymous", "authorization", ""),
        ("addressing_style", "Virtual", "host", &host),
        ("storage_class", "STANDARD_IA", "x-amz-storage-class", "STANDARD_IA"),
        ("server_side_encryption", "AES256", "x-amz-server-side-encryption", "AES256"),
        ("sse_kms_key_id", "k", "x-amz-server-side-encryption-aws-kms-key-id", "k"),
        ("request_payer", "requester", "x-amz-request-payer", "requester"),
    ] {
        put(&open_with(Some(&endpoint), &[(key, value)], &KEYS).unwrap()).await.unwrap();
        assert_eq!(last_header(&server, header), expected);
        assert!(
            open_with(Some(&endpoint), &[(key, "a\nb")], &KEYS).err().unwrap().reason.contains(key)
        );
    }
}

#[tokio::test]
async fn a_role_is_used_only_on_request() {
    let issuer = Server::start(|request| match &*request.path {
        "/sts" => response(200, &[], "<R><AssumeRoleWithWebIdentityResult><Credentials><AccessKeyId>role</AccessKeyId>\
            <SecretAccessKey>s</SecretAccessKey><SessionToken>t</SessionToken><Expiration>2999-01-01T00:00:00Z</Expiration>\
            </Credentials></AssumeRoleWithWebIdentityResult></R>"),
        path if path.ends_with("/name") => response(200, &[], r#"{"AccessKeyId":"role","SecretAccessKey":"s","Token":"t","Expiration":"2999-01-01T00:00:00Z"}"#),
        "/denied" => response(403, &[], ""),
        _ => response(200, &[], "name"),
    })
    .await;
    let (server, file) = (accepting().await, tempfile::NamedTempFile::new().unwrap());
    let [sts, pod, denied] = ["sts", "name", "denied"].map(|path| format!("{}/{path}", issuer.url));
    let (token, role) = (file.path().to_str().unwrap(), [("auth", "role")]);
    let open = |options: &[(&str, &str)], variables: &[(&str, &str)]| {
        let issuers =
            [("AWS_EC2_METADATA_SERVICE_ENDPOINT", &*issuer.url), ("AWS_ENDPOINT_URL_STS", &sts)];
        open_with(Some(&server.url), options, &[variables, &issuers].concat())
    };
    let in_pod = |url| {
        [
            ("AWS_CONTAINER_CREDENTIALS_FULL_URI", url),
            ("AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE", token),
        ]
    };
    let web = [("AWS_WEB_IDENTITY_TOKEN_FILE", token), ("AWS_ROLE_ARN", "arn")];
    for (variables, requests) in [(&[][..], 3), (&in_pod(&*pod), 4), (&web, 5)] {
        assert!(open(&[], variables).is_err());
        let store = open(&role, variables).unwrap();
        put(&store).await.and(put(&store).await).unwrap();
        assert!(last_header(&server, "authorization").contains("=role/"));
        assert_eq!(issuer.requests().len(), requests);
    }
    std::fs::write(token, "jwt\n").unwrap();
    put(&open(&role, &web).unwrap()).await.unwrap();
    assert_eq!(issuer.requests()[5].query["WebIdentityToken"], "jwt");
    assert!(open(&role, &in_pod(&pod)).is_err());
    std::fs::write(token, "jwt").unwrap();
    for variables in [&web[..1], &in_pod("no URL"), &[("AWS_EC2_METADATA_DISABLED", "true")]] {
        assert!(open(&role, variables).is_err());
    }
    let error = put(&open(&role, &in_pod(&denied)).unwrap()).await.unwrap_err();
    assert_eq!(error.fault, RemoteFault::Credentials, "{error}");
}

#[tokio::test]
async fn a_server_without_checksums_still_gets_the_hash_of_the_body() {
    let server = Server::start(|request| match request.headers.get("x-amz-checksum-sha256") {
        Some(_) => response(
            400,
            &[],
            error_body("InvalidArgument", "Unsupported header 'x-amz-checksum-sha256'"),
        ),
        None => response(200, &[("etag", "1")], ""),
    })
    .await;
    let store = open_with(Some(&server.url), &[], &KEYS).unwrap();
    put(&store).await.and(put(&store).await).unwrap();
    assert_eq!(server.requests().len(), 3);
    assert_eq!(
        last_header(&server, "x-amz-content-sha256"),
        hex::encode(ipfs_kit_content::hash::sha2_256(b"hello"))
    );
}

#[test]
fn only_the_endpoint_for_s3_is_taken_from_a_profile() {
    let file = tempfile::NamedTempFile::new().unwrap();
    let text = "[services own]\ns3 =\n endpoint_url = b\nsqs =\n endpoint_url = c\n[default]\nservices = own\nendpoint_url = a";
    std::fs::write(&file, text).unwrap();
    let variable =
        |name: &str| (name == "AWS_CONFIG_FILE").then(|| file.path().display().to_string());
    let environment =
        Environment::load(&Credentials::default(), &variable, Some("default")).unwrap();
    assert_eq!(environment.endpoint().unwrap(), "b");
}
