// Published signatures for every method, and their keys.
#pragma once

#include <string_view>

namespace cairn::auth {

// clang-format off
// RFC 7520, 3.3
inline constexpr std::string_view kRsa =
    "-----BEGIN PUBLIC KEY-----\n"
    "MIIBIjANBgkqhkiG9w0BAQEFAAOCAQ8AMIIBCgKCAQEAn4EPtAOCc9AlkeQHPzHS\n"
    "tgAbgs7bTZLwUBZdR8/KuKPEHLd4rHVTeT+O+XV2jRojdNhxJWTDvNd7nqQ0VEiZ\n"
    "QHz/AJmSCpMaJMRBSFKrKb2wqVwGU/NsYOYL+QtiWN2lbzcEe6XC0dApr5ydQLrH\n"
    "qkHHig3RBordaZ6Aj+oBHqFEHYpPe7Tpe+OfVfHd1E6cS6M1FZcD1NNLYD5lFHpP\n"
    "I9bTwJlsde3uhGqC0ZCuEHg8lhzwOHrtIQbS0FVbb9k3+tVTU4fg/3L/vniUFAKw\n"
    "uCLqKnS2BYwdq/mzSnbLY7h/qixoR7jig3//kRhuaxwUkRz5iaiQkqgc5gHdrNP5\n"
    "zwIDAQAB\n"
    "-----END PUBLIC KEY-----\n";

// RFC 7515, A.3
inline constexpr std::string_view kP256 =
    "-----BEGIN PUBLIC KEY-----\n"
    "MFkwEwYHKoZIzj0CAQYIKoZIzj0DAQcDQgAEf83OJ3D2xF1Bg8vub9tLe1gHMzV7\n"
    "6e8Tus9uPHvRVEXH8UTNG72bfocs3+257rn0s2ldbqkLJK2KRiMohYjlrQ==\n"
    "-----END PUBLIC KEY-----\n";

// RFC 6979, A.2.6
inline constexpr std::string_view kP384 =
    "-----BEGIN PUBLIC KEY-----\n"
    "MHYwEAYHKoZIzj0CAQYFK4EEACIDYgAE7DpOQVtOGaRWhhgCn0J/pdqai8SukuAu\n"
    "BqrlKGswDGTe+PDqkFWGYGSiVFFUgLwTgBXZty19VyROqO+awMYhiWcIpZNn+d+5\n"
    "9UyoSz8cnbEoiyMcOuDU/nNE/SUzJkcg\n"
    "-----END PUBLIC KEY-----\n";

// RFC 7515, A.4
inline constexpr std::string_view kP521 =
    "-----BEGIN PUBLIC KEY-----\n"
    "MIGbMBAGByqGSM49AgEGBSuBBAAjA4GGAAQB6SkFDxJPxrxVx9U5M2Xfne9KsMIs\n"
    "sleY+TTrBOPGuuNwGlenkQ6dgb82MVno68sVXWNJ9L22zPipTFxZx6rBAaQANKZE\n"
    "DjdnUNI3H9G9wsjztx0vTuXqNDLIFcyjFWD+XZOH7HdLVYOGMOXLv1qMvgqR3QBk\n"
    "xpmaH25uZ/rd7eTIyPY=\n"
    "-----END PUBLIC KEY-----\n";

// RFC 8037, A.2
inline constexpr std::string_view kEd25519 =
    "-----BEGIN PUBLIC KEY-----\n"
    "MCowBQYDK2VwAyEA11qYAYKxCrfVS/7TyWQHOg7hcvPapiMlrwIaaPcHURo=\n"
    "-----END PUBLIC KEY-----\n";

struct SignedText {
  std::string_view method;
  std::string_view source;
  std::string_view key;        // in PEM format; for HS256 and so on the shared key in base64
  std::string_view text;
  std::string_view signature;  // in base64
};

// No RFC has signatures for RS384, RS512, PS256 and PS512. These follow the given section, with the
// private key of RFC 7520, 3.4.
inline constexpr SignedText kSignedTexts[] = {
    {"HS256", "RFC 7515, A.1", "AyM1SysPpbyDfgZld3umj1qzKObwVMkoqQ-EstJQLr_T-1qS0gZH75aKtMN3Yj0iPS4hcgUuTwjAzZr1Z9CAow",
     "eyJ0eXAiOiJKV1QiLA0KICJhbGciOiJIUzI1NiJ9.eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQogI"
     "mh0dHA6Ly9leGFtcGxlLmNvbS9pc19yb290Ijp0cnVlfQ",
     "dBjftJeZ4CVP-mB92K27uhbUJU1p1r_wW1gFWFOEjXk"},
    {"HS384", "RFC 4231, test case 2", "SmVmZQ",
     "what do ya want for nothing?",
     "r0XS43ZIQDFhf3jStYprG5x-9GT1oBtH5C7Dc2MiRF6OIkDKXmnix4syOez6shZJ"},
    {"HS512", "RFC 4231, test case 2", "SmVmZQ",
     "what do ya want for nothing?",
     "Fkt6e_z4GeLjlfvnO1bgo4e9ZCIugx_WECcM1-olBVSXWL91wFqZSm0DT2X48Ob9yuqxo01Ka0tjbgcKOLznNw"},
    {"RS256", "RFC 7520, 4.1", kRsa,
     "eyJhbGciOiJSUzI1NiIsImtpZCI6ImJpbGJvLmJhZ2dpbnNAaG9iYml0b24uZXhhbXBsZSJ9.SXTigJlzIGEgZGFuZ"
     "2Vyb3VzIGJ1c2luZXNzLCBGcm9kbywgZ29pbmcgb3V0IHlvdXIgZG9vci4gWW91IHN0ZXAgb250byB0aGUgcm9hZCw"
     "gYW5kIGlmIHlvdSBkb24ndCBrZWVwIHlvdXIgZmVldCwgdGhlcmXigJlzIG5vIGtub3dpbmcgd2hlcmUgeW91IG1pZ"
     "2h0IGJlIHN3ZXB0IG9mZiB0by4",
     "MRjdkly7_-oTPTS3AXP41iQIGKa80A0ZmTuV5MEaHoxnW2e5CZ5NlKtainoFmKZopdHM1O2U4mwzJdQx996ivp83xu"
     "glII7PNDi84wnB-BDkoBwA78185hX-Es4JIwmDLJK3lfWRa-XtL0RnltuYv746iYTh_qHRD68BNt1uSNCrUCTJDt5a"
     "AE6x8wW1Kt9eRo4QPocSadnHXFxnt8Is9UzpERV0ePPQdLuW3IS_de3xyIrDaLGdjluPxUAhb6L2aXic1U12podGU0"
     "KLUQSE_oI-ZnmKJ3F4uOZDnd6QZWJushZ41Axf_fcIe8u9ipH84ogoree7vjbU5y18kDquDg"},
    {"PS384", "RFC 7520, 4.2", kRsa,
     "eyJhbGciOiJQUzM4NCIsImtpZCI6ImJpbGJvLmJhZ2dpbnNAaG9iYml0b24uZXhhbXBsZSJ9.SXTigJlzIGEgZGFuZ"
     "2Vyb3VzIGJ1c2luZXNzLCBGcm9kbywgZ29pbmcgb3V0IHlvdXIgZG9vci4gWW91IHN0ZXAgb250byB0aGUgcm9hZCw"
     "gYW5kIGlmIHlvdSBkb24ndCBrZWVwIHlvdXIgZmVldCwgdGhlcmXigJlzIG5vIGtub3dpbmcgd2hlcmUgeW91IG1pZ"
     "2h0IGJlIHN3ZXB0IG9mZiB0by4",
     "cu22eBqkYDKgIlTpzDXGvaFfz6WGoz7fUDcfT0kkOy42miAh2qyBzk1xEsnk2IpN6-tPid6VrklHkqsGqDqHCdP6O8"
     "TTB5dDDItllVo6_1OLPpcbUrhiUSMxbbXUvdvWXzg-UD8biiReQFlfz28zGWVsdiNAUf8ZnyPEgVFn442ZdNqiVJRm"
     "BqrYRXe8P_ijQ7p8Vdz0TTrxUeT3lm8d9shnr2lfJT8ImUjvAA2Xez2Mlp8cBE5awDzT0qI0n6uiP1aCN_2_jLAeQT"
     "lqRHtfa64QQSUmFAAjVKPbByi7xho0uTOcbH510a6GYmJUAfmWjwZ6oD4ifKo8DYM-X72Eaw"},
    {"RS384", "RFC 8017, 8.2", kRsa,
     "sample",
     "FtCP3L76IJcNUchMTdLzImtsENxhhjKsKF2yFSbcPZ65QX2qDeKDIplumn9hyycBldfd1X4aPFZMEY_70Hm0ZNUDgl"
     "06AUjRUnFQrVf2lFjfmrnAQCz7B_elmnZPEzjHfl4yl8zZEOLzfA6BC9YIbtAo5l_y8jw20GS56hPD79ooT4cAjGSN"
     "GS9gLr1ac1mVdGwspTpqb6i-6Q_AOPCQAR0XzoUOTT3KXpMlrHPaLTU76D3JeDbE2EPN8UzfbN5acUl1bhKUIg_3Oq"
     "JM1eOFYbm0b-p6ZSdmdjdzqFDiBlAkvhCJOLdBfbUbRmQMSsh8z2FNTXeepHBcFX2P3lYPKg"},
    {"RS512", "RFC 8017, 8.2", kRsa,
     "sample",
     "cxy1o6WIkdvTHRH5Ei7UdhICv_lylLIQTcv79RKSdw018xGQ1U2MkYMyfeIp5MKKvNugjfxmr_H1zl4IusZG0bPC6o"
     "1uA3qHErjzJ9rimn2Q94qqoxufjzMOwcE2m_-DVkWk6QJSvZnxMveFar2pMefByQDhBinUegC1lHWrx4sLpvDe60_N"
     "HDdouIw6jCFhkDkxf38HBrOsIFPolxd4y7iVMXlAQ_qaBMcBR7bDxdRCONkvj2OPU3wQq9uj1B1IVWU34lSkzL7BIx"
     "UtTW63ysEMVoUaXGcVi4WaZmZnyEuHP6sL9VFHXmzL20bRFRJXjpb63KJHWOE1OJ-jy37k7g"},
    {"PS256", "RFC 8017, 8.1", kRsa,
     "sample",
     "fS5PvSgfVKwwoEeopHoieqLlsYXAg1uMwt0mqZVs9itZjBzOSpclAUFBxDdeMdBIlHTyNHR1b_tzP_Z3wUeiYYQKLf"
     "Qn4nD1nxfefLYIF8fS3qJGvPNKFTFYxyxhfyhmnlHfNqLEsy3E_uhINkT58qFcZjBLf3VrWyEUMQ9ozhRoCPyjdR2C"
     "EaPc8ZGqYovLP7SlV4E0mzWv7MCa6vffJQccUkjZTq9-8LjWC8MG398bljL7Dzn2rjY6Z_G898KZEYNPBdXzEdMys6"
     "2jSFUD--v2g6SWZmQeLSRe-KUuyJXZtM-NZjdH2t-U0-G-vT0GMxM0U-W2-1Y_qrcQn9WIGg"},
    {"PS512", "RFC 8017, 8.1, with a short salt", kRsa,
     "sample",
     "BTx4K4Wr7sl2gfO43ue4PB6yfz0vNfgp1zxyqguXGK2lk1lpuHsG-xdEIoetSCLSfGA_Ubh9Kg_jqBK91bgEw7aR_M"
     "2wi-9dTAGFYeln7kOucwNf_NVX7PfzKqZqk-Uw5EpcYre_wp5goQWdTceMQdP936TOHmNCl_aywHCibPQfmnhYa3xU"
     "g1GkjJUdBAbGZmLhdC3HeNACflOsZiHKtQKZNvmP3jpMqD87u0L6HOnAiLGard0231OvAmSDZoHGgvnUzm97ZnaI07"
     "BMuDJPuhcfw4_FAJ9hkQqFfwaeWbIdMr6KShyPHRV09GYX_8kNS8owK9EVO1nlLPqSB6zNXg"},
    {"ES256", "RFC 7515, A.3", kP256,
     "eyJhbGciOiJFUzI1NiJ9.eyJpc3MiOiJqb2UiLA0KICJleHAiOjEzMDA4MTkzODAsDQogImh0dHA6Ly9leGFtcGxlL"
     "mNvbS9pc19yb290Ijp0cnVlfQ",
     "DtEhU3ljbEg8L38VWAfUAqOyKAM6-Xx-F4GawxaepmXFCgfTjDxw5djxLa8ISlSApmWQxfKTUJqPP3-Kg6NU1Q"},
    {"ES384", "RFC 6979, A.2.6", kP384,
     "sample",
     "lO27kqXsuKrUc25WxpGRaz-IFAZmzp-nPWTE6pWtEzyBpkgVLkSs-W423R6A-r5Gme9K6xXxeM6h_kDbJgMTjxMOdA"
     "oZYkUmIDtjUdCjqU-jKcFFeG5nnnuCxxo4YorI"},
    {"ES512", "RFC 7515, A.4", kP521,
     "eyJhbGciOiJFUzUxMiJ9.UGF5bG9hZA",
     "AdwMgeerwtHoh-l192l60hp9wAHZFVJbLfD_UxMi70cwnZOYaRI1bKPWROc-mZZqwqT2SI-KGDKB34XO0aw_7XdtAG"
     "8GaSwFKdCAPZgoXD2YBJZCPEX3xKpRwcdOO8KpEHwJjyqOgzDO7iKvU8vcnwNrmxYbSW9ERBXukOXolLzeO_Jn"},
    {"EdDSA", "RFC 8037, A.4", kEd25519,
     "eyJhbGciOiJFZERTQSJ9.RXhhbXBsZSBvZiBFZDI1NTE5IHNpZ25pbmc",
     "hgyY0il_MGCjP0JzlnLWG1PPOt7-09PGcvMg3AIbQR6dWbhijcNR4ki4iylGjg5BhVsPt9g7sVvpAr_MuM0KAg"},
};
// clang-format on

}  // namespace cairn::auth
