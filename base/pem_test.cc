#include "base/pem.h"

#include <gtest/gtest.h>

#include "absl/strings/escaping.h"

namespace conclave {
namespace {

// Returns "LABEL=content;" for each block.
std::string DescribePem(std::string_view text) {
  std::string description;
  for (const PemBlock& block : SplitPem(text)) description += block.label + "=" + block.der + ";";
  return description;
}

TEST(PemTest, ReadsBundlesAsEditorsAndCatLeaveThem) {
  const std::string one = "-----BEGIN A-----\nb25l\n-----END A-----";
  const std::string two = "-----BEGIN B C-----\r\ndH\r\ndv\r\n-----END B C-----\r\n";
  const std::string mark = "\xef\xbb\xbf";
  std::string utf16 = "\xff\xfe";
  for (const char c : one + "\n" + two) utf16 += std::string({c, '\0'});
  for (const std::string& text : {one + two, "text\n" + one + "\nsubject=x\n\n" + two + "text",
                                  utf16, mark + one + "\n" + mark + two,
                                  "  -----BEGIN A----- \r  b25l\r  -----END A-----\r" + two}) {
    EXPECT_EQ(DescribePem(text), "A=one;B C=two;") << text;
  }
}

TEST(PemTest, IgnoresABlockThatIsCommentedOut) {
  EXPECT_EQ(DescribePem("# -----BEGIN A-----\nb25l\n-----END A-----\n"), "");
}

TEST(PemTest, ADamagedBlockIsEmptyAndDoesNotHideTheNext) {
  EXPECT_EQ(DescribePem("-----BEGIN A-----\nb25l\n-----BEGIN B-----\n!!!!\n-----END B-----\n"
                        "-----BEGIN C-----\nb25l\n-----END C-----\n-----BEGIN D"),
            "A=;B=;C=one;D=;");
}

TEST(PemTest, RecognisesEncryptedBlocks) {
  const std::vector<PemBlock> blocks = SplitPem(
      "-----BEGIN A-----\nComment: x\n\nb25l\n-----END A-----\n"
      "-----BEGIN EC KEY-----\nProc-Type: 4,ENCRYPTED\n\nb25l\n-----END EC KEY-----\n"
      "-----BEGIN ENCRYPTED KEY-----\nb25l\n-----END ENCRYPTED KEY-----\n");
  ASSERT_EQ(blocks.size(), 3U);
  EXPECT_EQ(blocks[0].der, "one");
  EXPECT_FALSE(blocks[0].encrypted);
  EXPECT_TRUE(blocks[1].encrypted);
  EXPECT_TRUE(blocks[2].encrypted);
  EXPECT_EQ(FindPemBlock(blocks, "KEY"), &blocks[1]);
  EXPECT_EQ(FindPemBlock(blocks, "CRL"), nullptr);
}

// Returns a block whose base64 lines have `width` characters.
std::string EncodePem(const std::string& label, const std::string& der, size_t width) {
  const std::string base64 = absl::Base64Escape(der);
  std::string text = "-----BEGIN " + label + "-----\n";
  for (size_t at = 0; at < base64.size(); at += width) {
    text += base64.substr(at, width) + "\n";
  }
  return text + "-----END " + label + "-----\n";
}

// Returns `size` bytes that run through all values, starting with zero.
std::string CountingBytes(size_t size) {
  std::string bytes;
  for (size_t i = 0; i < size; ++i) {
    bytes.push_back(static_cast<char>(i));
  }
  return bytes;
}

TEST(PemTest, DecodesBinaryContentAtAnyLineWidth) {
  for (const size_t size : {1U, 2U, 3U, 48U, 256U, 1000U}) {
    for (const size_t width : {1U, 63U, 64U, 76U, 10'000U}) {
      const std::vector<PemBlock> blocks = SplitPem(EncodePem("A", CountingBytes(size), width));
      ASSERT_EQ(blocks.size(), 1U);
      EXPECT_EQ(blocks[0].der, CountingBytes(size)) << size << " bytes, width " << width;
    }
  }
}

// A member can read a file while another process is still writing it.
TEST(PemTest, ATruncatedFileNeverYieldsPartialContent) {
  const std::string der = CountingBytes(100);
  const std::string block = EncodePem("X509 CRL", der, 64);
  const std::string file = block + block;
  const size_t second_body = block.size() + block.find('\n');
  const size_t second_end = file.rfind("-----END ");
  for (size_t size = 0; size <= file.size(); ++size) {
    const std::vector<PemBlock> blocks = SplitPem(file.substr(0, size));
    for (const PemBlock& found : blocks) {
      EXPECT_TRUE(found.der.empty() || found.der == der) << size;
    }
    if (size < second_body || size > second_end) continue;
    // The caller must see that a second list was cut off.
    ASSERT_EQ(blocks.size(), 2U) << size;
    EXPECT_EQ(blocks[1].label, "X509 CRL") << size;
    EXPECT_EQ(blocks[1].der, "") << size;
  }
}

TEST(PemTest, FindsNoBlocksInOtherFiles) {
  const std::string files[] = {
      "",
      "\n\r\n",
      "\xef\xbb\xbf",
      "-----END A-----\n",
      "-----begin A-----\nb25l\n-----end A-----\n",
      "---- BEGIN SSH2 PUBLIC KEY ----\nb25l\n---- END SSH2 PUBLIC KEY ----\n",
      CountingBytes(1000),
  };
  for (const std::string& file : files) {
    EXPECT_EQ(DescribePem(file), "") << file;
  }
}

TEST(PemTest, TextAfterTheEndLineIsIgnored) {
  const std::string next = EncodePem("B", "two", 64);
  const std::string endings[] = {
      "-----END A----- # expires in May\n",
      "-----END A-----\t\r\n",
      "-----END A-----\n--------\n",
      "-----END A\n",
  };
  for (const std::string& ending : endings) {
    EXPECT_EQ(DescribePem("-----BEGIN A-----\nb25l\n" + ending + next), "A=one;B=two;") << ending;
  }
}

TEST(PemTest, ReadsBigEndianUtf16) {
  std::string utf16 = "\xfe\xff";
  for (const char c : EncodePem("A", "one", 64)) {
    utf16 += std::string({'\0', c});
  }
  EXPECT_EQ(DescribePem(utf16), "A=one;");
}

TEST(PemTest, ReadsTheOutputOfOpensslPkcs12) {
  const std::string file =
      "Bag Attributes\n"
      "    localKeyID: 01 00 00 00\n"
      "subject=CN = ENCRYPTED\n" +
      EncodePem("CERTIFICATE", "certificate", 64) +
      "Bag Attributes\n"
      "Key Attributes: <No Attributes>\n" +
      EncodePem("PRIVATE KEY", "key", 64);
  EXPECT_EQ(DescribePem(file), "CERTIFICATE=certificate;PRIVATE KEY=key;");
  for (const PemBlock& block : SplitPem(file)) {
    EXPECT_FALSE(block.encrypted) << block.label;
  }
}

TEST(PemTest, FindsTheFirstBlockByTheEndOfItsLabel) {
  std::string file;
  for (const char* label : {"EC PARAMETERS", "CERTIFICATE REQUEST", "EC PRIVATE KEY", "PRIVATE KEY",
                            "X509 CERTIFICATE"}) {
    file += EncodePem(label, "content", 64);
  }
  const std::vector<PemBlock> blocks = SplitPem(file);
  ASSERT_EQ(blocks.size(), 5U);
  EXPECT_EQ(FindPemBlock(blocks, "PRIVATE KEY"), &blocks[2]);
  EXPECT_EQ(FindPemBlock(blocks, "CERTIFICATE"), &blocks[4]);
  EXPECT_EQ(FindPemBlock(blocks, "PUBLIC KEY"), nullptr);
}

}  // namespace
}  // namespace conclave
